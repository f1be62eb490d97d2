// The queue of uploads and imports, which go on while one works elsewhere. All belong to the page's user and project.
// Files are sent one after the other. export.js has the steps of a job, and progress.js its card.
import { call } from './api.js';
import { Failure, refusalIn, reworded, unlessGone } from './failure.js';
import { publishedAt } from './history.js';
import { flawOf, hasData, nameOf, readQuota, reread, warnOfSecondMatch } from './list.js';
import { guardLeaving } from './login.js';
import { compareMarks } from './marks.js';
import { onForget, session } from './session.js';
import { forgetSecretUrls, storeJob, storedJobs, unstoreJob } from './stored.js';
import { notify, say, update } from './ui.js';
import { bytes, count } from './words.js';
import { each, newKey, optional } from './work.js';

/**
 * What stored.js keeps, and {key, file, state, sent, error, ...}. The states are broken (it needs its file), waiting,
 * sending, paused, comparing, checking, unpacking, importing (from a URL), failed, done (with a report or a flaw), and
 * adopted (from an earlier page, and the hosts have not yet said whether it needs its file).
 */
export const jobs = [];

const steps = () => import('./export.js');
const USES_THE_LINE = ['sending', 'comparing', 'checking', 'unpacking'];

// ---- progress ---------------------------------------------------------------------------------

const DRAWN = 250; // ms between two looks at the progress: drawing more often costs what sending needs
const WINDOW = 6000; // ms over which the rate is taken

/** How much a second, over the last few seconds. */
function measure(job, sent) {
  const t = performance.now();
  const old = (job.marks ?? []).filter((m) => t - m[0] < WINDOW && m[1] <= sent);
  job.sent = sent;
  if (!old.length || t - old.at(-1)[0] >= DRAWN) {
    job.marks = [...old, [t, sent]];
    const [from, before] = job.marks[0];
    job.rate = t - from > 500 ? ((sent - before) / (t - from)) * 1000 : 0;
    job.still = t - from > WINDOW - 1500 && sent === before;
    update();
  }
}
setInterval(() => jobs.filter((j) => j.state === 'sending').forEach((j) => measure(j, j.sent)), 1000);

// ---- which tab has a job ----------------------------------------------------------------------

/** Takes the lock that tells other tabs to leave the job alone. Returns false if another tab has it. */
function claim(job) {
  if (job.release || !navigator.locks) {
    return true;
  }
  // A second request before the browser has answered would find the lock taken.
  job.claiming ??= new Promise((resolve) =>
    navigator.locks.request(job.key, { ifAvailable: true }, (lock) => {
      job.claiming = null;
      const kept = lock && new Promise((release) => (job.release = release));
      resolve(!!lock);
      return kept;
    }),
  );
  return job.claiming;
}

function unclaim(job) {
  job.release?.();
  job.release = null;
}

/** [{name, here}] of the jobs' locks. `here` marks those of this tab, which a lock of its own identifies. */
async function heldLocks() {
  const own = newKey();
  const held = (await navigator.locks?.request(own, () => navigator.locks.query()))?.held ?? [];
  const thisTab = held.find(({ name }) => name === own)?.clientId;
  return held.map(({ name, clientId }) => ({ name, here: clientId === thisTab }));
}

function unlist(job) {
  jobs.splice(0, jobs.length, ...jobs.filter((other) => other !== job));
  update();
}

/** The job is over, for all tabs. */
function endJob(job) {
  unlist(job);
  unstoreJob(job);
  unclaim(job);
}

function newJob(members) {
  const job = { key: newKey(), user: session.user.id, project: session.project?.id, images: {}, sent: 0, ...members };
  return Object.assign(job, { keep: () => storeJob(job), measure: (sent) => measure(job, sent) });
}

// ---- running ----------------------------------------------------------------------------------

export function outcomeOf({ flaws, unlisted }) {
  if (unlisted) {
    return 'is stored, but stays hidden';
  }
  return flaws.length ? 'is stored, but a VM will probably not start from it' : 'is ready';
}

/**
 * Says that the images have their data. Flaws, and what an import has set and dropped, stay above the list.
 * So does `unlisted`, the reason why a new version has not replaced the listed one.
 */
async function announce([first, ...others], unlisted) {
  const report = (await import('./unpack.js')).importReport(first);
  const flaws = [flawOf(first), ...others.map((i) => flawOf(i) && `${nameOf(i)}: ${flawOf(i)}`)].filter(Boolean);
  const done = { fields: { name: nameOf(first) }, state: 'done', flaws, report, unlisted, made: first };
  if (flaws.length || report || unlisted) {
    jobs.push(done);
  }
  await each([first, ...others], warnOfSecondMatch);
  say(`${nameOf(first)} ${outcomeOf(done)}`);
}

/** Lets a hidden image replace the listed version, and returns why it has not. */
async function failedSwitch(job, image) {
  if (!image.os_hidden) {
    return null;
  }
  const objection = [
    publishedAt(image) && 'It has been the listed version already, and somebody has hidden it since.',
    !job.replaces && 'It was hidden, and this page was not asked to replace the listed version with it.',
    job.takenOver && 'Its import was repeated elsewhere, so this page has not replaced the listed version.',
    job.over && 'The upload was paused before it could replace the listed version.',
  ].find(Boolean);
  if (objection) {
    return new Failure(objection);
  }
  const { replaceWith } = await import('./namesakes.js');
  return replaceWith(image, job.replaces).then(() => null, (refusal) => refusal);
}

/** The limit on uploads at a time is refused like a full quota, but deleting images does not help against it. */
async function explained(error) {
  const quota = error.status === 413 && error.id && (await optional(readQuota()));
  const most = quota?.limits?.image_count_uploading;
  const help = `The project may have ${count(most, 'upload')} at a time. Try again when another one has ended.`;
  return most >= 0 && quota.usage?.uploading >= most ? reworded(error, error.message, help) : error;
}

const imageDeleted = () => new Failure('Its image was deleted.', { help: 'A new try starts over.' });
const imageOrNull = (id) => call('GET', `/v2/images/${id}`, { quiet: true }).catch(unlessGone);
export const imageIdsOf = (job) => Object.values(job.images).flatMap(({ id }) => id ?? []);

async function noteFailure(job, error) {
  if (error.needsFile) {
    job.state = 'broken';
    unclaim(job);
    job.refusal = await optional(readRefusal(job));
  } else if (job.over) {
    job.state = 'paused'; // or given up, and then it is not shown
  } else if (error.status === 404 && job.method) {
    endJob(job);
    notify(`The import of ${job.fields.name} has ended, because its image was deleted.`);
  } else if (error.status === 404) {
    const images = await optional(each(imageIdsOf(job), imageOrNull), []);
    const ended = job.upload ? reworded(error, 'Somebody has ended this upload.', 'A new try starts over.') : error;
    Object.assign(job, { error: images.includes(null) ? imageDeleted() : ended, state: 'failed' });
    job.upload = job.disk ? job.upload : null; // the steps of a packed file find out by themselves
  } else {
    Object.assign(job, { error: await explained(error), state: 'failed' });
  }
}

async function runJob(job) {
  try {
    if (!(await claim(job))) {
      throw Object.assign(new Failure('Another tab is continuing this upload.'), { elsewhere: true });
    }
    const stored = storedJobs().find(({ key }) => key === job.key) ?? job;
    const { images, image, upload, digest, staged, shared, run } = stored;
    Object.assign(job, job.fromStore && { images, image, upload, digest, staged, shared, run, fromStore: false });
    const made = await (await steps()).finish(job);
    if (jobs.includes(job)) {
      const unlisted = await failedSwitch(job, made[0]);
      endJob(job);
      await announce(made, unlisted);
    }
  } catch (error) {
    await noteFailure(job, error);
  }
  update();
  reread(imageIdsOf(job));
  runNext();
}

function runNext() {
  for (const job of jobs.filter(({ state }) => state === 'waiting')) {
    if (job.method || !jobs.some(({ state }) => USES_THE_LINE.includes(state))) {
      job.state = job.method ? 'importing' : 'sending';
      job.running = runJob(job);
    }
  }
  update();
}

function stopJob(job) {
  job.over = true;
  job.under?.forEach((u) => u.xhr.abort());
}

export function pauseJob(job) {
  stopJob(job);
  job.state = 'paused';
  update();
}

export async function resumeJob(job) {
  await job.running; // it may still be ending
  if (['adopted', 'broken', 'paused', 'failed'].includes(job.state)) {
    Object.assign(job, { state: 'waiting', error: null, refusal: null, full: null, marks: [], over: false });
    runNext();
  }
}

/** Takes the job off the page, and deletes what was sent. If that fails, the job comes back with the reason. */
export async function dropJob(job) {
  const listed = jobs.includes(job); // it may have ended behind the question
  unlist(job);
  stopJob(job);
  await job.running; // its step may be making an image
  try {
    if (!job.error?.elsewhere && (await claim(job))) {
      await (await steps()).discard(job);
      endJob(job);
    }
  } catch (error) {
    const message = `What was sent could not be deleted. ${error.message}`;
    if (listed && session) {
      jobs.push(Object.assign(job, { state: 'failed', error: reworded(error, message, 'Give up again later.') }));
    }
  }
  await reread(imageIdsOf(job));
  runNext();
}

/** Closes the card of a job that is done, or of a failed import, whose image stays. */
export const closeJob = (job) => (job.key ? endJob(job) : unlist(job));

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

/** Several files are an exported folder. */
async function oneFileOf(files) {
  const { asOva, isDescriptor } = await import('./unpack.js');
  return files.some(isDescriptor) ? asOva(files) : files[0];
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
    const file = await oneFileOf(files);
    const verdict = await (await steps()).recognize(job, file);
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
  const { beginImport, discard } = await steps();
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

/** The job's images as they are now, without those that were deleted. */
export const imagesOf = async (job) => (await each(imageIdsOf(job), imageOrNull)).filter(Boolean);

/** Imports all disks of the job's URL anew, after remove() has deleted the images that it has made. */
export async function importAnew(job, remove, signal) {
  await (await steps()).recallSecret(job);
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
  await (await steps()).beginImport(corrected, slot, { disk, first }, signal);
  Object.assign(job, { method, run: corrected.run }, chosen).keep();
  if (!earlier) {
    jobs.push(job);
  }
  await Promise.all([resumeJob(job), reread([image.id])]);
}

// ---- after a reload ---------------------------------------------------------------------------

/** Why the hosts have refused what the job has sent, or nothing. After a reload, only they know it. */
async function readRefusal({ upload, image }) {
  const read = (path) => call('GET', path, { quiet: true }).catch(unlessGone);
  const found = upload && (await read(`/v1/uploads/${upload}`));
  if (found?.state === 'failed') {
    return refusalIn(found);
  }
  const about = image && (await read(`/v1/images/${image}/about`));
  const why = about?.upload_failure ?? (!upload && about?.import_failure);
  return why && new Failure(why);
}

/** A job that rests must not promise to go on if its images were deleted, or completed by somebody else. */
async function checkResting(job) {
  const { state } = job;
  const images = await each(imageIdsOf(job), imageOrNull);
  if (!images.length || job.state !== state || !jobs.includes(job)) {
    return;
  }
  if (!images.some(Boolean) && job.file) {
    const afresh = { images: {}, image: null, upload: null, digest: undefined, staged: false, shared: undefined };
    Object.assign(job, afresh, { state: 'failed', error: imageDeleted() }).keep();
  } else if (!images.some(Boolean)) {
    endJob(job);
    notify(
      `The ${job.method ? 'import' : 'upload'} of ${job.fields.name} has ended, because its image no longer exists.`,
    );
  } else if (job.method && images.every((image) => image && image.status !== 'queued') && !job.error?.lacksSecret) {
    resumeJob(job);
  } else if (!job.disk && !job.method && !job.file && hasData(images[0])) {
    endJob(job);
    if (job.replaces && images[0].os_hidden) {
      await announce(images, new Failure('The page was closed before it could replace the listed version.'));
    }
  } else if (state === 'broken') {
    job.refusal = await readRefusal(job);
  }
}

async function adopt(stored) {
  const goesOn = stored.method || (stored.disk && imageIdsOf(stored).length); // the hosts may have all that they need
  const job = newJob({ ...stored, state: goesOn ? 'adopted' : 'broken', fromStore: true });
  if (job.user === session?.user.id && !jobs.some(({ key }) => key === job.key)) {
    jobs.push(job);
    await optional(checkResting(job));
    if (jobs.includes(job) && goesOn) {
      await resumeJob(job);
    }
  }
}

/** Takes up the stored jobs of this user and project that no tab has, and keeps the cards of resting ones true. */
export async function reviewJobs() {
  const listedBefore = new Set(jobs.map(({ key }) => key)); // the user may give one up while the browser answers
  const locks = await heldLocks();
  const isMine = ({ user, project }) => user === session?.user.id && (!project || project === session.project?.id);
  const lockOf = (job) => locks.find(({ name }) => name === job.key);
  const mine = storedJobs().filter(isMine);
  // This tab's lock says nothing, because the job may have given it back since the browser looked.
  const isTaken = (job) => !mine.some(({ key }) => key === job.key) || lockOf(job)?.here === false;
  jobs.filter((job) => job.state === 'broken' && !job.release && isTaken(job)).forEach(unlist);
  const resting = jobs.filter((job) => ['broken', 'paused'].includes(job.state) || (job.method && job.error));
  for (const stored of mine.filter((job) => !lockOf(job) && !listedBefore.has(job.key))) {
    await optional(adopt(stored));
  }
  await each(resting, (job) => optional(checkResting(job)));
  update();
}

// ---- leaving ----------------------------------------------------------------------------------

let reloading = false;

/** The page has advised the reload, so the browser need not ask whether to leave. */
export function reloadPage() {
  reloading = true;
  location.reload();
}

const needsPage = () => !reloading && jobs.some((job) => job.file && job.state !== 'failed');

guardLeaving(needsPage);
addEventListener('beforeunload', (event) => needsPage() && event.preventDefault()); // the browser asks whether to leave
onForget(() => {
  for (const job of jobs.splice(0)) {
    stopJob(job);
    Promise.resolve(job.running).then(() => unclaim(job));
  }
  forgetSecretUrls();
});
