// Jobs that nothing works on: those that an earlier page has left, and those that are paused or have failed.
import { Failure } from './failure.js';
import { hasData } from './list.js';
import { heldLocks } from './locks.js';
import { session } from './session.js';
import { storedJobs } from './stored.js';
import { notify, update } from './ui.js';
import {
  endJob, imageDeleted, imageIdsOf, imagesOf, jobs, newJob, readRefusal, resumeJob, storedRefusal, unlist,
} from './upload.js';
import { each, optional } from './work.js';

/** A job that rests must not promise to go on if its images were deleted, or completed by somebody else. */
async function checkResting(job) {
  const { state } = job;
  const images = await imagesOf(job);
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
      const { announce } = await import('./outcome.js');
      await announce(images, new Failure('The page was closed before it could replace the listed version.'));
    }
  } else if (state === 'broken') {
    job.refusal = await readRefusal(job);
  }
}

async function adopt(stored) {
  const goesOn = stored.method || (stored.disk && imageIdsOf(stored).length); // the hosts may have all that they need
  const state = goesOn ? 'adopted' : 'broken';
  const job = newJob({ ...stored, state, refusal: goesOn ? null : storedRefusal(stored), fromStore: true });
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
