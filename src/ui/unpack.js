// OVAs, other archives and compressed files. The hosts unpack them and read their descriptors: the page only stages
// the file, asks for the import, and shows what the hosts have made of it.
import { Failure, call, failure, lastTask, pause, session, site } from './api.js';
import { patiently } from './pieces.js';
import { html, nothing, update } from './ui.js';

// ---- an exported folder -----------------------------------------------------------------------

const BLOCK = 512;
const USTAR_MAX = 8 ** 11 - 1; // a larger size is only in the PAX header
const utf8 = (text) => new TextEncoder().encode(text);
const padding = (size) => new Uint8Array((BLOCK - (size % BLOCK)) % BLOCK);

function header(size, type) {
  const block = new Uint8Array(BLOCK);
  const put = (at, text) => block.set(utf8(text), at);
  const octal = (n, digits) => `${n.toString(8).padStart(digits, '0')}\0`;
  put(0, 'file');
  put(100, octal(0o644, 7) + octal(0, 7) + octal(0, 7) + octal(size > USTAR_MAX ? 0 : size, 11) + octal(0, 11) + ' '.repeat(8) + type);
  put(257, 'ustar\x0000');
  put(148, octal(block.reduce((sum, byte) => sum + byte), 6));
  return block;
}

/** A PAX record begins with its own length. */
function record(text) {
  const rest = utf8(` ${text}\n`).length;
  return `${rest + `${rest + `${rest}`.length}`.length} ${text}\n`;
}

function member(file) {
  const pax = utf8(record(`path=${file.name}`) + record(`size=${file.size}`));
  return [header(pax.length, 'x'), pax, padding(pax.length), header(file.size, '0'), file, padding(file.size)];
}

export const isDescriptor = (file) => /\.ovf$/i.test(file.name);
const rank = (file) => [/\.ovf$/i, /\.mf$/i, /./].findIndex((ending) => ending.test(file.name));

/** The files as an OVA, in the order that it needs. The browser reads them only while it sends it. */
export const asOva = (files) => new File([...[...files].sort((a, b) => rank(a) - rank(b)).flatMap(member), new Uint8Array(2 * BLOCK)], files.find(isDescriptor).name);

// ---- what the hosts have made of it -----------------------------------------------------------

/** The disks of the image's OVA, if it has several. Users can write any text into a property. */
function disksOf(image) {
  try {
    return JSON.parse(image.tessera_disks).filter((d) => typeof d?.disk === 'string');
  } catch {
    return [];
  }
}

/** [{disk, fields}] for the images of the other disks, which are named as the command names them. */
export const otherDisks = (image) =>
  disksOf(image)
    .filter((d) => !d.this)
    .map(({ disk }) => ({ disk, fields: { name: `${[...(image.name ?? '')].slice(0, 240).join('')}-disk${disk}`, disk_format: 'raw', container_format: 'bare', visibility: image.visibility } }));

/** Which disk the image has, and what was set and dropped; null if there is nothing to say. */
export function importReport(image) {
  const disks = disksOf(image).map((d) => `Disk ${d.disk}: ${d.file}${d.boots ? ', which boots' : ''}${d.this ? ' (this image)' : ''}`);
  const lines = [...disks, ...`${image.tessera_import_notes ?? ''}`.split('\n').filter(Boolean)];
  return lines.length ? html`<ul class="report">${lines.map((line) => html`<li class=${/^(Warning|Dropped):/.test(line) ? 'wa' : nothing}>${line}</li>`)}</ul>` : null;
}

// ---- sending ----------------------------------------------------------------------------------

const broke = () => new Failure('The upload broke off, because the host stopped answering or the file was changed.', { help: 'A packed file is sent in one request, so the next try sends all of it again.' });

function stage(job) {
  return new Promise((resolve, reject) => {
    const xhr = new XMLHttpRequest();
    job.under = new Map([[0, { xhr }]]);
    xhr.open('PUT', `${site()}/v2/images/${job.image}/stage`);
    xhr.setRequestHeader('X-Auth-Token', session.token);
    xhr.setRequestHeader('Content-Type', 'application/octet-stream');
    xhr.upload.onprogress = (event) => job.measure(event.loaded);
    xhr.onload = () => (xhr.status === 204 ? resolve(null) : reject(failure({ status: xhr.status, text: xhr.responseText, headers: { get: (name) => xhr.getResponseHeader(name) } })));
    xhr.onerror = xhr.onabort = () => reject(broke());
    xhr.send(job.file);
  });
}

/** Stages job.file, imports its disk job.disk, and returns the active image. A later try goes on where the image stands. */
export async function send(job) {
  const path = `/v2/images/${job.image}`;
  let image = await call('GET', path); // this also renews the login, and finds a host that answers
  if (image.status === 'queued' || (image.status === 'uploading' && !job.staged)) {
    job.staged = false;
    await stage(job);
    job.staged = true;
  }
  Object.assign(job, { state: 'unpacking', sent: job.size });
  update();
  if (['queued', 'uploading'].includes(image.status)) {
    await call('POST', `${path}/import`, { body: { method: { name: 'glance-direct', unpack: true, detect_format: true, disk: job.disk } }, ms: 20000 });
  }
  while (!job.over && (image = await patiently(job, 'GET', path)).status !== 'active') {
    const task = await lastTask(job.image).catch(() => null);
    if (image.status !== 'importing' && task?.status === 'failure' && task.id !== job.failedTask) {
      job.failedTask = task.id;
      throw new Failure(task.message || 'The import failed.');
    }
    await pause(700);
  }
  return image;
}
