// OVAs, other archives and compressed files. The hosts unpack them and read their descriptors. The page only joins the files
// of a folder, and shows what the hosts have made of them. export.js sends them.
import { inPageWords, parsed } from './failure.js';
import { html, nothing } from './ui.js';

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

/** By its name, such a file is a compressed disk, and no archive. */
export const ONE_DISK = /\.(img|raw|qcow2|vmdk|vhdx?|vdi|iso)\.(gz|xz|bz2|zst)$/i;

export const isDescriptor = (file) => /\.ovf$/i.test(file.name);
const rank = (file) => [/\.ovf$/i, /\.mf$/i, /./].findIndex((ending) => ending.test(file.name));

/** The files as an OVA, in the order that it needs, however they were chosen. The browser reads them only while it sends it. */
export const asOva = (files) => new File([...[...files].sort((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1)).flatMap(member), new Uint8Array(2 * BLOCK)], files.find(isDescriptor).name,
  { lastModified: Math.max(...files.map((file) => file.lastModified)) });

// ---- what the hosts have made of it -----------------------------------------------------------

/** {disk, sha256, reason, run, all_disks, first_image, checksum}: what the hosts have recorded of the image's last import. */
export const recordOf = (image) => parsed(image.os_glance_import_archive) ?? {};

/** The disks of the image's OVA, if it has several. Users can write any text into a property. */
function disksOf(image) {
  const disks = parsed(image.tessera_disks);
  return Array.isArray(disks) ? disks.filter((d) => typeof d?.disk === 'string') : [];
}

/** [{disk, fields}] for the images of a job's further disks, which are named as the command names them. */
export function furtherDisks(image, { allDisks, moreDisks = [] }) {
  const all = disksOf(image).filter((d) => !d.this).map(({ disk }) => [disk, disk]);
  const start = [...(image.name ?? '')].slice(0, 240).join('');
  const fieldsOf = (n) => ({ name: `${start}-disk${n}`, container_format: 'bare', visibility: image.visibility });
  const numbered = allDisks ? all : moreDisks.map((disk, n) => [disk, n + 2]);
  return numbered.map(([disk, n]) => ({ disk, fields: fieldsOf(n) }));
}

/** Which disk the image has, and what was set and dropped; null if there is nothing to say. */
export function importReport(image) {
  const disks = disksOf(image).map((d) => `Disk ${d.disk}: ${d.file}${d.boots ? ', which boots' : ''}${d.this ? ' (this image)' : ''}`);
  const lines = [...disks, ...`${image.tessera_import_notes ?? ''}`.split('\n').filter(Boolean)];
  return lines.length ? html`<ul class="report">${lines.map((line) => html`<li class=${/^(Warning|Dropped):/.test(line) ? 'wa' : nothing}>${inPageWords(line)}</li>`)}</ul>` : null;
}
