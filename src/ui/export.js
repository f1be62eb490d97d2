// The way of an OVA or another packed file to its images: the file is staged, and the hosts import one disk after the other.
//
// An archive is staged once, in an image of its own, which is deleted at the end. Where that is not possible or not needed,
// each disk's own image gets the file.
//
// Each step first asks the hosts how far it has come. So a job goes on after a failure or a reload, with the members in KEPT,
// and it needs the file only while that is not staged.
import { Failure, call, failure, lastTask, newKey, pause, session, site } from './api.js';
import { patiently, send as sendPieces } from './pieces.js';
import { update } from './ui.js';
import { otherDisks } from './unpack.js';

const ARCHIVE = ''; // in job.images, whose other keys are disks
const ONE_DISK = /\.(img|raw|qcow2|vmdk|vhdx?|vdi|iso)\.(gz|xz|bz2|zst)$/i;

/** image: the one that gets the file; images: {disk: {key, id}}; staged: job.image has exactly the file. */
const KEPT = ['fields', 'size', 'disk', 'allDisks', 'inPieces', 'shared', 'images', 'image', 'upload', 'piece', 'chunk', 'digest', 'staged'];
export const progressOf = (job) => Object.fromEntries(KEPT.map((key) => [key, job[key]]));

function note(job, changes) {
  Object.assign(job, changes);
  job.keep();
  update();
}

function checkWanted(job) {
  if (job.over) {
    throw new Failure('The upload was stopped.');
  }
}

/** The reply, or null for what does not exist. */
const unlessGone = (reply) => reply.catch((error) => (error.status === 404 ? null : Promise.reject(error)));
const read = async (job, id) => (id ? unlessGone(patiently(job, 'GET', `/v2/images/${id}`)) : null);

// ---- images -----------------------------------------------------------------------------------

/** The request's key is kept before it is sent, so that a reload at this moment makes no second image. */
async function imageFor(job, disk, fields) {
  const found = await read(job, job.images[disk]?.id);
  if (found) {
    return found;
  }
  checkWanted(job);
  if (!job.images[disk] || job.images[disk].id) {
    job.images[disk] = { key: newKey() };
    job.keep();
  }
  try {
    const image = await patiently(job, 'POST', '/v2/images', { body: fields, key: job.images[disk].key });
    job.images[disk].id = image.id;
    return image;
  } catch (error) {
    if (error.status >= 400 && error.status < 500) {
      delete job.images[disk]; // the same key would get the same refusal
    }
    throw error;
  } finally {
    job.keep();
  }
}

/** It has the user's properties, so that a refusal of those comes before the file is sent. */
const archiveFields = ({ fields }) => ({ ...fields, name: `${[...fields.name].slice(0, 240).join('')} (archive)`, visibility: 'private', tessera_staging_only: 'true' });

/** The archive's image counts toward these limits, beside the disk that is being imported. */
async function quotaAllowsArchive(job) {
  const { usage } = await patiently(job, 'GET', '/v2/info/usage').catch(() => ({ usage: {} }));
  return [usage.image_count_total, usage.image_count_uploading].every((q) => !q || q.limit < 0 || q.limit - q.usage >= 2);
}

async function chooseWay(job) {
  const inPieces = !!(await patiently(job, 'GET', '/v1/uploads?can_stage=true')).can_stage;
  const wanted = inPieces && job.allDisks && !ONE_DISK.test(job.file?.name ?? '') && (await quotaAllowsArchive(job));
  // A cloud that protects properties may refuse that of the archive.
  const archive = wanted && (await imageFor(job, ARCHIVE, archiveFields(job)).catch((error) => error.status !== 403 && Promise.reject(error)));
  note(job, { inPieces, shared: !!archive });
}

/** Deletes what the job has made, except for the disks that are complete. */
export async function discard(job) {
  for (const { id } of Object.values(job.images ?? {})) {
    if (['queued', 'uploading', 'importing'].includes((await read(job, id))?.status)) {
      await unlessGone(call('DELETE', `/v2/images/${id}`));
    }
  }
}

// ---- staging ----------------------------------------------------------------------------------

const broke = () => new Failure('The upload broke off, because the host stopped answering or the file was changed.', { help: 'Until all hosts are upgraded, a packed file is sent in one request, so the next try sends all of it again.' });

function sendWhole(job) {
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

/** Whether the hosts have staged the pieces that an earlier try has sealed. Forgets an upload that is over. */
async function sealHasWorked(job) {
  const ask = () => unlessGone(patiently(job, 'GET', `/v1/uploads/${job.upload}`));
  let upload = await ask();
  for (; upload?.state === 'checking' && !job.over; upload = await ask()) {
    note(job, { state: 'checking', sent: job.size, checked: upload.bytes_checked });
    await pause(700);
  }
  if (upload && (upload.state !== 'complete' || (upload.digest ?? job.digest) !== job.digest)) {
    return false;
  }
  const image = await read(job, job.image);
  const staged = !!job.digest && image?.status === 'uploading' && image.size === job.size;
  await endUpload(job, staged);
  return staged;
}

/** An image has only one upload, and may need another one if its import fails. */
async function endUpload(job, staged) {
  if (job.upload) {
    await unlessGone(patiently(job, 'DELETE', `/v1/uploads/${job.upload}`));
  }
  note(job, { staged, upload: null });
}

/** Returns the id of the image once that has the file. */
async function stage(job, disk, fields) {
  const had = await read(job, job.images[disk]?.id);
  if (!had || had.id !== job.image) {
    Object.assign(job, { staged: false, upload: null });
  } else if ((job.staged && had.status === 'uploading') || (job.upload && (await sealHasWorked(job)))) {
    return had.id;
  }
  if (!job.file) {
    throw Object.assign(new Failure('The file is needed again.'), { needsFile: true });
  }
  const { id } = await imageFor(job, disk, fields);
  checkWanted(job);
  note(job, { image: id, staged: false, state: 'sending' });
  await (job.inPieces ? sendPieces(job) : sendWhole(job));
  checkWanted(job);
  await endUpload(job, true);
  return id;
}

// ---- importing --------------------------------------------------------------------------------

/** Returns the image when it is active. */
async function follow(job, id) {
  for (;;) {
    checkWanted(job);
    const image = await patiently(job, 'GET', `/v2/images/${id}`);
    if (['active', 'deactivated'].includes(image.status)) {
      return image;
    }
    const task = image.status === 'importing' ? null : await lastTask(id).catch(() => null);
    if (task?.status === 'failure') {
      throw new Failure(task.message || 'The import failed.');
    }
    await pause(700);
  }
}

async function importDisk(job, { disk, fields }) {
  let image = await read(job, job.images[disk]?.id);
  if (!image || ['queued', 'uploading'].includes(image.status)) {
    const source = await (job.shared ? stage(job, ARCHIVE, archiveFields(job)) : stage(job, disk, fields));
    image = await imageFor(job, disk, fields);
    const method = { name: 'glance-direct', unpack: true, detect_format: true, disk, ...(job.shared && { staged_image: source }) };
    await patiently(job, 'POST', `/v2/images/${image.id}/import`, { body: { method }, ms: 20000 });
  }
  note(job, { state: 'unpacking', sent: job.size });
  return follow(job, image.id);
}

/** Returns the image of job.disk when all disks are active. Only its import tells which other disks there are. */
export async function send(job) {
  job.images ??= {};
  job.step = '';
  if (job.inPieces === undefined) {
    await chooseWay(job);
  }
  const first = await importDisk(job, job);
  const others = job.allDisks ? otherDisks(first) : [];
  for (const [n, { disk, fields }] of others.entries()) {
    job.step = `disk ${n + 2} of ${others.length + 1}`;
    await importDisk(job, { disk, fields: { ...fields, disk_format: job.fields.disk_format ?? fields.disk_format } });
  }
  if (job.shared) {
    await patiently(job, 'DELETE', `/v2/images/${job.images[ARCHIVE].id}`).catch(() => {}); // otherwise it expires
  }
  return first;
}
