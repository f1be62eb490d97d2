// What follows when the images of a job have their data: the switch to a new version, and what the user is told.
import { Failure } from './failure.js';
import { publishedAt } from './history.js';
import { flawOf, nameOf, warnOfSecondMatch } from './list.js';
import { replaceWith } from './namesakes.js';
import { say } from './ui.js';
import { importReport } from './unpack.js';
import { jobs } from './upload.js';
import { each } from './work.js';

function outcomeOf(flaws, unlisted) {
  if (unlisted) {
    return 'is stored, but stays hidden';
  }
  return flaws.length ? 'is stored, but a VM will probably not start from it' : 'is ready';
}

/**
 * Says that the images have their data. Flaws, and what an import has set and dropped, stay above the list.
 * So does `unlisted`, the reason why a new version has not replaced the listed one.
 */
export async function announce([first, ...others], unlisted) {
  const report = importReport(first);
  const flaws = [flawOf(first), ...others.map((i) => flawOf(i) && `${nameOf(i)}: ${flawOf(i)}`)].filter(Boolean);
  const outcome = outcomeOf(flaws, unlisted);
  if (flaws.length || report || unlisted) {
    jobs.push({ fields: { name: nameOf(first) }, state: 'done', outcome, flaws, report, unlisted, made: first });
  }
  await each([first, ...others], warnOfSecondMatch);
  say(`${nameOf(first)} ${outcome}`);
}

/** Lets a hidden image replace the listed version, and returns why it has not. */
export async function failedSwitch(job, image) {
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
  return replaceWith(image, job.replaces).then(() => null, (refusal) => refusal);
}
