// The queue of uploads and imports, which go on while one works elsewhere. All belong to the page's user and project.
// Files are sent one after the other. begin.js makes a job, export.js has its steps, outcome.js ends it, progress.js
// draws its card, and resting.js takes it up after a reload.
import { call } from './api.js';
import { Failure, refusalIn, reworded, unlessGone } from './failure.js';
import { readQuota, reread } from './list.js';
import { claim, unclaim } from './locks.js';
import { guardLeaving } from './login.js';
import { measure } from './rate.js';
import { onForget, session } from './session.js';
import { forgetSecretUrls, storeJob, storedJobs, unstoreJob } from './stored.js';
import { notify, update } from './ui.js';
import { count } from './words.js';
import { each, newKey, optional } from './work.js';

/**
 * What stored.js keeps, and {key, file, state, sent, error, ...}. The states are broken (it needs its file), waiting,
 * sending, paused, comparing, checking, unpacking, importing (from a URL), failed, done (with a report or a flaw), and
 * adopted (from an earlier page, and the hosts have not yet said whether it needs its file).
 */
export const jobs = [];

const steps = () => import('./export.js');
const USES_THE_LINE = ['sending', 'comparing', 'checking', 'unpacking'];

setInterval(() => jobs.filter((j) => j.state === 'sending').forEach((j) => measure(j, j.sent)), 1000);

export function unlist(job) {
  jobs.splice(0, jobs.length, ...jobs.filter((other) => other !== job));
  update();
}

/** The job is over, for all tabs. */
export function endJob(job) {
  unlist(job);
  unstoreJob(job);
  unclaim(job);
}

export function newJob(members) {
  const job = { key: newKey(), user: session.user.id, project: session.project?.id, images: {}, sent: 0, ...members };
  return Object.assign(job, { keep: () => storeJob(job), measure: (sent) => measure(job, sent) });
}

// ---- running ----------------------------------------------------------------------------------

/** The limit on uploads at a time is refused like a full quota, but deleting images does not help against it. */
export async function explained(error) {
  const quota = error.status === 413 && error.id && (await optional(readQuota()));
  const most = quota?.limits?.image_count_uploading;
  const help = `The project may have ${count(most, 'upload')} at a time. Try again when another one has ended.`;
  return most >= 0 && quota.usage?.uploading >= most ? reworded(error, error.message, help) : error;
}

export const imageDeleted = () => new Failure('Its image was deleted.', { help: 'A new try starts over.' });
const readOrNull = (path) => call('GET', path, { quiet: true }).catch(unlessGone);
export const imageIdsOf = (job) => Object.values(job.images).flatMap(({ id }) => id ?? []);

/** The job's images as they are now, with null for each that was deleted. */
export const imagesOf = (job) => each(imageIdsOf(job), (id) => readOrNull(`/v2/images/${id}`));

/** A refusal before any data was sent, as by a quota, leaves no trace on the hosts. */
export const storedRefusal = ({ refused }) => refused && new Failure(refused.message, refused);

/** Why the hosts have refused the job, or nothing. They may have done so while no page was open. */
export async function readRefusal(job) {
  const { upload, image } = job;
  const found = upload && (await readOrNull(`/v1/uploads/${upload}`));
  if (found?.state === 'failed') {
    return refusalIn(found);
  }
  const about = image && (await readOrNull(`/v1/images/${image}/about`));
  const why = about?.upload_failure ?? (!upload && about?.import_failure);
  return why ? new Failure(why) : storedRefusal(job);
}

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
    const images = await optional(imagesOf(job), []);
    const ended = job.upload ? reworded(error, 'Somebody has ended this upload.', 'A new try starts over.') : error;
    Object.assign(job, { error: images.includes(null) ? imageDeleted() : ended, state: 'failed' });
    job.upload = job.disk ? job.upload : null; // the steps of a packed file find out by themselves
  } else {
    Object.assign(job, { error: await explained(error), state: 'failed' });
    const { message, help, status } = job.error;
    if (job.file && status >= 400 && status < 500) {
      Object.assign(job, { refused: { message, help, status } }).keep();
    }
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
    if (job.file && job.refused) {
      Object.assign(job, { refused: undefined }).keep();
    }
    const made = await (await steps()).finish(job);
    const { announce, failedSwitch } = await import('./outcome.js');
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

export function runNext() {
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
