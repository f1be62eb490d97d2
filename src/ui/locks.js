// Which tab has a job. All tabs see the stored jobs, and only the one with a job's lock may work on it.
import { newKey } from './work.js';

/** Takes the lock that tells other tabs to leave the job alone. Returns false if another tab has it. */
export function claim(job) {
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

export function unclaim(job) {
  job.release?.();
  job.release = null;
}

/** [{name, here}] of the jobs' locks. `here` marks those of this tab, which a lock of its own identifies. */
export async function heldLocks() {
  const own = newKey();
  const held = (await navigator.locks?.request(own, () => navigator.locks.query()))?.held ?? [];
  const thisTab = held.find(({ name }) => name === own)?.clientId;
  return held.map(({ name, clientId }) => ({ name, here: clientId === thisTab }));
}
