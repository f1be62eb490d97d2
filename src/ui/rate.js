// How fast an upload goes, for its card.
import { update } from './ui.js';

const DRAWN = 250; // ms between two looks at the progress: drawing more often costs what sending needs
const WINDOW = 6000; // ms over which the rate is taken

/** How much a second, over the last few seconds. */
export function measure(job, sent) {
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
