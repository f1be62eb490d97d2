// How a page recognizes the file of an upload that an earlier page has queued, before any piece of it has arrived.
// Raw disks often have the same size. Reading all of a large one first would take as long as sending it.
import { sha256 } from './work.js';

const WHOLE = 16 << 20; // bytes up to which all of a file is read
const SAMPLES = 256;
const SAMPLE = WHOLE / SAMPLES;

/** The [from, to] of each part that is read. They include both ends of the file. */
export function samplesOf(size) {
  const starts = Array.from({ length: SAMPLES }, (_, n) => Math.round(((size - SAMPLE) * n) / (SAMPLES - 1)));
  return size <= WHOLE ? [[0, size]] : starts.map((from) => [from, from + SAMPLE]);
}

export async function markOf(file) {
  const data = await new Blob(samplesOf(file.size).map(([from, to]) => file.slice(from, to))).arrayBuffer();
  const sample = await sha256(data);
  return { name: file.name, size: file.size, modified: file.lastModified, sample };
}

/** 'same', 'other', or 'unsure' for a large file whose samples are equal, but which was renamed or written to. */
export function compareMarks(a, b) {
  if (a.size !== b.size || a.sample !== b.sample) {
    return 'other';
  }
  return a.size <= WHOLE || (a.name === b.name && a.modified === b.modified) ? 'same' : 'unsure';
}
