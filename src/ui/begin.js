// How a job begins, and how the user corrects one that has stopped. upload.js then runs it.
import { call } from './api.js';
import { beginImport, discard, recallSecret, recognize } from './export.js';
import { Failure } from './failure.js';
import { reread } from './list.js';
import { claim } from './locks.js';
import { compareMarks } from './marks.js';
import { notify, update } from './ui.js';
import { asOva, isDescriptor } from './unpack.js';
import { dropJob, endJob, explained, imageIdsOf, jobs, newJob, resumeJob, runNext } from './upload.js';
import { bytes } from './words.js';

// ---- files ------------------------------------------------------------------------------------

const choicesOf = (job) => JSON.stringify([Object.entries(job.fields).sort(), job.disk, job.allDisks, job.replaces]);

/** The uploads that have stopped, or still lack their file, and which began with the file that has this mark. */
export const unfinishedWith = (mark) =>
  jobs.filter(
    (job) =>
      (['broken', 'failed', 'paused'].includes(job.state) || !job.file) &&
      job.mark &&
      !job.error?.changed &&
      compareMarks(job.mark, mark) === 'same',
  );

/**
 * `wanted` is {fields, replaces, disk, allDisks}. With a disk, the hosts unpack the file. The same file and choices
 * continue an earlier job. Otherwise the job `restarts` is given up first, which frees its name and its room.
 */
export async function startUpload(file, mark, wanted, restarts) {
  const job = newJob({ ...wanted, file, mark, size: file.size, state: 'waiting' });
  const earlier = unfinishedWith(mark).find((other) => choicesOf(other) === choicesOf(job));
  if (restarts && restarts !== earlier) {
    await dropJob(restarts);
  }
  if (earlier) {
    earlier.file = file;
    resumeJob(earlier);
    return;
  }
  job.keep();
  jobs.push(job);
  job.running = Promise.resolve(claim(job));
  job.running.then(runNext);
}

export function continueWith(job, file) {
  Object.assign(job, { file, doubtful: null });
  return resumeJob(job);
}

/** A file that may or may not be the job's becomes `doubtful`, and the user decides. */
export async function chooseAgain(job, files) {
  Object.assign(job, { error: null, doubtful: null, comparing: true });
  update();
  try {
    const file = files.some(isDescriptor) ? asOva(files) : files[0];
    const verdict = await recognize(job, file);
    if (verdict === 'other') {
      const which = `${job.mark.name} of ${bytes(job.size)}`;
      const help = `Choose ${which}, with which the upload began, or give up and start over.`;
      throw new Failure('This is another file, or it was changed.', { help });
    }
    await (verdict === 'same' ? continueWith(job, file) : (job.doubtful = file));
  } catch (error) {
    job.error = error;
  }
  job.comparing = false;
  update();
}

/** Gives the image of a failed import to another disk. */
function moveImage({ images }, from, to) {
  const image = images[from];
  delete images[from];
  Object.assign(images, image && { [to]: { ...image, begun: false } });
}

/**
 * Names the disks of an archive whose import has failed, or the one that comes in place of a further disk. The file is
 * not sent again if the hosts still have it.
 */
export function chooseDisks(job, names) {
  const corrected = (name) => (name === job.further ? names[0] : name);
  const all = job.further ? [job.disk, ...job.moreDisks].map(corrected) : names;
  const twice = all.find((name, n) => all.indexOf(name) < n);
  if (twice) {
    throw new Failure(`The disk ${twice} would be imported twice.`, { help: 'Name each disk once.' });
  }
  const [disk, ...moreDisks] = all;
  const firstSlots = job.method ? ['first', 'first'] : [job.disk, disk];
  moveImage(job, ...(job.further ? [job.further, names[0]] : firstSlots));
  Object.assign(job, { disk, moreDisks, allDisks: false }).keep();
  return resumeJob(job);
}

// ---- URLs -------------------------------------------------------------------------------------

/**
 * `wanted` is {fields, method, replaces, disk, allDisks}. Resolves when the import runs. If it is refused, no image is
 * left.
 */
export async function startImport(wanted, signal) {
  const job = newJob({ ...wanted, state: 'waiting' });
  await claim(job);
  try {
    await beginImport(job, 'first', job, signal);
  } catch (error) {
    const refusal = await explained(error);
    await discard(job).catch((also) =>
      notify(`The image ${job.fields.name} may be left without data. ${also.message}`),
    );
    endJob(job);
    throw refusal;
  }
  if (signal?.aborted) {
    notify(`The import of ${job.fields.name} had begun before you canceled. You can cancel it under Activity.`);
  }
  jobs.push(job);
  runNext();
  await reread(imageIdsOf(job));
}

export const importOf = (image) => jobs.find((job) => job.method && imageIdsOf(job).includes(image.id));

/** Imports all disks of the job's URL anew, after remove() has deleted the images that it has made. */
export async function importAnew(job, remove, signal) {
  await recallSecret(job);
  if (job.method.lacksSecret) {
    throw new Failure('The URL had a password or a signature, which the page has not kept.', {
      help: 'Delete these images, and import the URL again.',
    });
  }
  await remove();
  endJob(job);
  await reread(imageIdsOf(job));
  const { fields, method, replaces, disk, allDisks, moreDisks } = job;
  await startImport({ fields, method, replaces, disk, allDisks, moreDisks }, signal);
}

/** Imports into the image of a failed import again. `wanted` is {method, fields, disk, allDisks}. */
export async function correctImport(image, { method, fields, disk, allDisks }, signal) {
  const earlier = importOf(image);
  const job = earlier ?? newJob({ images: { first: { id: image.id } }, state: 'failed' });
  const slot = Object.keys(job.images).find((key) => job.images[key].id === image.id);
  const moreDisks = disk === job.disk ? job.moreDisks : [];
  const chosen = slot === 'first' && { disk, allDisks, moreDisks, fields: { ...job.fields, ...fields } };
  const first = slot !== 'first' && (await call('GET', `/v2/images/${job.images.first.id}`));
  const corrected = { ...job, method, ...chosen, keep: () => {} };
  await beginImport(corrected, slot, { disk, first }, signal);
  Object.assign(job, { method, run: corrected.run }, chosen).keep();
  if (!earlier) {
    jobs.push(job);
  }
  await Promise.all([resumeJob(job), reread([image.id])]);
}
