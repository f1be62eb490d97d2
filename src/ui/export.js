// The steps from a file or a URL to its images.
//
// A packed file is staged, and the hosts import one disk after the other. An archive is staged once, in an image of its
// own, which is deleted at the end. Where that is not possible or not needed, each disk's own image gets the file.
//
// Each step first asks the hosts how far it has come. So a job goes on after a failure or a reload, with what stored.js
// has kept, and it needs the file only while that is not staged.
//
// The hosts record on each image which disk of which archive it has, and whose job has asked for it. That record
// decides whether further disks follow, and from which archive they must come.
import { call, lastTask } from './api.js';
import { Failure, unlessGone } from './failure.js';
import { hasData } from './list.js';
import { compareMarks, markOf } from './marks.js';
import { patiently, same, send } from './pieces.js';
import { withoutSecret } from './stored.js';
import { notify, say, update } from './ui.js';
import { ONE_DISK, furtherDisks, recordOf } from './unpack.js';
import { newKey, optional, pause, throwIfStopped } from './work.js';

const THE_FILE = ''; // the slot in job.images of a plain upload or an archive; the others are disks

function record(job, changes) {
  Object.assign(job, changes);
  job.keep();
  update();
}

const checkWanted = (job) => throwIfStopped({ aborted: job.over });
const needsFile = () => Object.assign(new Failure('The file is needed again.'), { needsFile: true });

/** A job waits for hosts to come back. A dialog, which has a signal, shows the refusal instead. */
const request = (job, method, path, options = {}) =>
  options.signal ? call(method, path, options) : patiently(job, method, path, options);

const read = async (job, id) => (id ? patiently(job, 'GET', `/v2/images/${id}`).catch(unlessGone) : null);

// ---- images -----------------------------------------------------------------------------------

/** The request is kept before it is sent, so that a reload at this moment makes no second image. */
async function imageFor(job, slot, fields, signal) {
  const found = await read(job, job.images[slot]?.id);
  if (found) {
    return found;
  }
  checkWanted(job);
  throwIfStopped(signal);
  if (!job.images[slot] || job.images[slot].id) {
    job.images[slot] = { key: newKey(), fields };
    job.keep();
  }
  try {
    const image = await request(job, 'POST', '/v2/images', { body: fields, key: job.images[slot].key, signal });
    job.images[slot] = { id: image.id };
    return image;
  } catch (error) {
    if (error.status >= 400 && error.status < 500) {
      delete job.images[slot]; // the same key would get the same refusal
    }
    throw error;
  } finally {
    job.keep();
  }
}

/** It has the user's properties, so that a refusal of those comes before the file is sent. */
const archiveFields = ({ fields }) => ({
  ...fields,
  name: `${[...fields.name].slice(0, 240).join('')} (archive)`,
  visibility: 'private',
  tessera_staging_only: 'true',
});

/** The archive's image counts toward these limits, beside the disk that is being imported. */
async function quotaAllowsArchive(job) {
  const usage = (await optional(patiently(job, 'GET', '/v2/info/usage')))?.usage ?? {};
  return [usage.image_count_total, usage.image_count_uploading].every(
    (q) => !q || q.limit < 0 || q.limit - q.usage >= 2,
  );
}

async function chooseWay(job) {
  const wanted = job.allDisks && !ONE_DISK.test(job.mark.name) && (await quotaAllowsArchive(job));
  // A cloud that protects properties may refuse that of the archive.
  const refused = (error) => error.status !== 403 && Promise.reject(error);
  record(job, { shared: !!wanted && !!(await imageFor(job, THE_FILE, archiveFields(job)).catch(refused)) });
}

/** Deletes what the job has made. Complete images stay, and so does an upload that another client uses. */
export async function discard(job) {
  if (job.error?.foreign && !job.disk) {
    return;
  }
  const receiver = job.upload && (await call('GET', `/v2/images/${job.image}`).catch(unlessGone));
  if (receiver && !hasData(receiver)) {
    // 409: it has been completed just now
    await call('DELETE', `/v1/uploads/${job.upload}`).catch((error) => error.status === 409 || unlessGone(error));
  }
  for (const { id, key, fields } of Object.values(job.images)) {
    // If the reply to a creation was lost, only the same request tells which image it has made.
    const image = id
      ? await call('GET', `/v2/images/${id}`).catch(unlessGone)
      : fields && (await call('POST', '/v2/images', { body: fields, key, ms: 20000 }));
    if (image && !hasData(image)) {
      await call('DELETE', `/v2/images/${image.id}`, { ms: 20000 }).catch(unlessGone);
    } else if (image && !job.disk) {
      say(`${job.fields.name} is complete by now, so it was not deleted`);
    }
  }
}

/** 'same', 'other' or 'unsure': whether this is the file with which the job began. */
export async function recognize(job, file) {
  const verdict = compareMarks(job.mark, await markOf(file));
  if (verdict === 'other' || !(await same(job, file))) {
    return 'other';
  }
  return job.digest ? 'same' : verdict;
}

// ---- a plain file -----------------------------------------------------------------------------

/** Only the API says when the upload is over, never a guess of the page. */
async function sendPlain(job) {
  if (!job.file) {
    throw needsFile();
  }
  const { id } = await imageFor(job, THE_FILE, job.fields);
  checkWanted(job);
  record(job, { image: id, upload: id === job.image ? job.upload : null });
  const headers = { 'Content-Type': 'application/octet-stream' };
  // An empty file has no pieces.
  await (job.size ? send(job) : patiently(job, 'PUT', `/v2/images/${id}/file`, { headers }));
  for (;;) {
    checkWanted(job);
    const image = await patiently(job, 'GET', `/v2/images/${id}`);
    if (hasData(image)) {
      return image;
    }
    if (image.status === 'queued' || image.status === 'killed') {
      throw new Failure('The data was sent, but the library did not keep it.', { help: 'Try again.' });
    }
    await pause(1000);
  }
}

// ---- staging ----------------------------------------------------------------------------------

/** Whether the hosts have staged the pieces that an earlier try has sealed. Forgets an upload that is over. */
async function sealHasWorked(job) {
  const ask = () => patiently(job, 'GET', `/v1/uploads/${job.upload}`).catch(unlessGone);
  let upload = await ask();
  for (; upload?.state === 'checking' && !job.over; upload = await ask()) {
    record(job, { state: 'checking', sent: job.size, checked: upload.bytes_checked });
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
    await patiently(job, 'DELETE', `/v1/uploads/${job.upload}`).catch(unlessGone);
  }
  record(job, { staged, upload: null });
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
    throw needsFile();
  }
  const { id } = await imageFor(job, disk, fields);
  checkWanted(job);
  record(job, { image: id, staged: false, state: 'sending' });
  await send(job);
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
    if (hasData(image)) {
      return image;
    }
    const task = image.status === 'importing' ? null : await optional(lastTask(id));
    if (task?.status === 'failure') {
      const otherDisk = recordOf(image).reason === 'disk_choice';
      throw Object.assign(new Failure(task.message || 'The import failed.'), { image, otherDisk });
    }
    if (task === undefined && image.os_glance_failed_import) {
      throw Object.assign(new Failure('The import failed, and the hosts no longer know why.'), { image });
    }
    await pause(job.method ? 1500 : 700);
  }
}

/** The members of `method` that choose a disk. A further one must come from the archive of the `first` image. */
function diskMembers(job, { disk, first }) {
  if (!first) {
    record(job, { run: job.key });
    // A version has one disk. Without a choice, the hosts refuse an archive that has several.
    const chosen = disk && !(job.replaces && job.allDisks);
    return { run: job.run, ...(chosen && { disk, all_disks: !!job.allDisks }) };
  }
  const { sha256 } = recordOf(first);
  const pinned = sha256 && { first_image: first.id, checksum: sha256, checksum_url: undefined };
  return { disk, detect_format: true, ...pinned };
}

async function importFromFile(job, slot, wanted) {
  const { fields } = wanted;
  let image = await read(job, job.images[slot]?.id);
  if (!image || ['queued', 'uploading'].includes(image.status)) {
    const source = await (job.shared ? stage(job, THE_FILE, archiveFields(job)) : stage(job, slot, fields));
    image = await imageFor(job, slot, fields);
    const staged = job.shared && { staged_image: source };
    const method = { name: 'glance-direct', unpack: true, detect_format: true, ...diskMembers(job, wanted), ...staged };
    checkWanted(job);
    await patiently(job, 'POST', `/v2/images/${image.id}/import`, { body: { method }, ms: 20000 });
  }
  record(job, { state: 'unpacking', sent: job.size });
  return follow(job, image.id);
}

/** The browser forgets a URL's signature with the tab. The task of the first import has it for two days. */
export async function recallSecret(job) {
  const first = job.method.lacksSecret && job.images.first?.id;
  const { uri, checksum_url } = (first && (await optional(lastTask(first)))?.input?.import_req?.method) || {};
  const isHidden = `${uri}${checksum_url}`.includes('***');
  if (uri && !isHidden && withoutSecret(uri) === job.method.uri) {
    record(job, { method: { ...job.method, uri, checksum_url, lacksSecret: undefined } });
  }
}

/** Lets the hosts fetch the job's URL into the image of that slot, which is made if there is none. */
export async function beginImport(job, slot, wanted, signal) {
  const id = job.images[slot]?.id ?? (await imageFor(job, slot, wanted.fields, signal)).id;
  await recallSecret(job);
  if (job.method.lacksSecret) {
    const error = new Failure('The URL had a password or a signature, which the page has not kept.', {
      help: 'Enter it again.',
    });
    throw Object.assign(error, { lacksSecret: true, image: await read(job, id) });
  }
  checkWanted(job);
  const method = { ...job.method, ...diskMembers(job, wanted) };
  await request(job, 'POST', `/v2/images/${id}/import`, { body: { method }, signal, ms: 20000 });
  job.images[slot].begun = true;
  job.keep();
}

async function importFromUrl(job, slot, wanted) {
  const { id, begun } = job.images[slot] ?? {};
  if (!begun && (!id || (await patiently(job, 'GET', `/v2/images/${id}`)).status === 'queued')) {
    await beginImport(job, slot, wanted);
  }
  return follow(job, job.images[slot].id);
}

/** Whoever has corrected the first import, as in another browser, also takes the steps that follow it. */
async function isTakenOver(job, first) {
  const { tasks } = await patiently(job, 'GET', `/v2/images/${first.id}/tasks`);
  const asked = tasks.find(({ status }) => status === 'success')?.input?.import_req?.method;
  const known = asked ?? (tasks.length || recordOf(first).disk ? recordOf(first) : job);
  return known.run !== job.run;
}

async function importFurther(job, first, { disk, fields }) {
  const { sha256 } = recordOf(first);
  const wanted = { disk, first, fields: { ...fields, disk_format: job.fields.disk_format } };
  const image = await (job.method ? importFromUrl : importFromFile)(job, disk, wanted);
  if (sha256 && (recordOf(image).sha256 ?? sha256) !== sha256) {
    const message = `Somebody has imported another archive into ${image.name}, so the disks may be of two builds.`;
    throw Object.assign(new Failure(message), { onlyAnew: true });
  }
  return image;
}

/** Returns the job's images when all are active. Only the import of the first disk tells which others there are. */
export async function finish(job) {
  if (!job.disk && !job.method) {
    return [await sendPlain(job)];
  }
  Object.assign(job, { step: '', further: null });
  if (!job.method && job.shared === undefined) {
    await chooseWay(job);
  }
  const images = [await (job.method ? importFromUrl(job, 'first', job) : importFromFile(job, job.disk, job))];
  job.takenOver = await isTakenOver(job, images[0]);
  const others = job.takenOver ? [] : furtherDisks(images[0], job);
  for (const [n, other] of others.entries()) {
    Object.assign(job, { step: `disk ${n + 2} of ${others.length + 1}`, further: other.disk });
    update();
    images.push(await importFurther(job, images[0], other));
  }
  if (job.shared) {
    const left = (error) => error.status !== 404 && notify(`“${archiveFields(job).name}” is left. ${error.message}`);
    await patiently(job, 'DELETE', `/v2/images/${job.images[THE_FILE].id}`).catch(left);
  }
  return images;
}
