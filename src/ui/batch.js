// The same change of several images. It counts only what the API has confirmed, and begins nothing after Cancel.
import { ask } from './dialog.js';
import { Failure, reworded } from './failure.js';
import { isDeleted, nameOf, reread } from './list.js';
import { listOf } from './preview.js';
import { session } from './session.js';
import { html, nothing, notify, say, update } from './ui.js';
import { count, number } from './words.js';
import { Stopped, each } from './work.js';

export const what = (images) => (images.length === 1 ? nameOf(images[0]) : count(images.length, 'image'));
export const itOrThem = (images) => (images.length === 1 ? 'it' : 'them');

/** The first refusal, with its image. */
function refusalOf(refused) {
  const [image, error] = refused[0];
  const gone = `It is no longer ${isDeleted(image) ? 'among the deleted images' : 'there, or no longer yours'}.`;
  const others = refused.length > 1 ? ` (and ${refused.length - 1} more)` : '';
  const message = `${nameOf(image)}: ${error.status === 404 ? gone : error.message}${others}`;
  return error instanceof Failure ? reworded(error, message, error.help) : error;
}

/**
 * Runs action.call() for each image, and throws if one was refused. `done` collects the images that were changed, so
 * that a second try leaves them alone. `form` is that of the dialog.
 */
export async function changeAll(action, images, { values = {}, form = {}, done = new Set() } = {}) {
  const refused = [];
  const change = async (image) => {
    try {
      await action.call(image, values, form.signal);
      done.add(image);
    } catch (error) {
      if (!(error instanceof Stopped)) {
        refused.push([image, error]);
      }
    }
    form.progress = images.length > 1 && `${number(done.size)} of ${number(images.length)} ${action.done}`;
    update();
  };
  await each(
    images.filter((image) => !done.has(image)),
    change,
    form.signal,
  );
  const untouched = images.length - done.size - refused.length;
  if (untouched && session) {
    const rest = count(untouched, 'was left as it was', 'were left as they were');
    notify(`Stopped: ${number(done.size)} of ${count(images.length, 'image')} ${action.done}, and ${rest}.`);
  } else if (done.size) {
    say(`${count(done.size, 'image')} ${action.done}`);
  }
  action.after?.([...done]);
  await reread([...images.map((image) => image.id), ...(action.alsoChanges?.() ?? [])]);
  if (refused.length) {
    throw refusalOf(refused);
  }
  if (untouched && form.signal?.aborted) {
    throw Object.assign(new Stopped(), { told: true });
  }
}

/** Asks the question, and then changes the images. question.first() may object before anything is changed. */
export function askToChange(action, images, question, then) {
  const [form, done] = [{}, new Set()];
  const run = async (values) => {
    await question.first?.();
    await changeAll(action, images, { values, form, done });
    then();
  };
  ask({ ...question, form, run });
}

/** Names images of a selection that a question does not concern. */
export const leftOut = (images, why) =>
  images.length
    ? html`<div class="note spared"><p>${why}</p>${listOf(images, 'Images that are left out')}</div>`
    : nothing;
