// The same change of several images. It counts only what the API has confirmed, and begins nothing after Cancel.
import { call } from './api.js';
import { ask } from './dialog.js';
import { Failure, reworded, unlessGone } from './failure.js';
import { isDeleted, nameOf, reread } from './list.js';
import { remarkOn } from './preview.js';
import { holderOf, session } from './session.js';
import { KNOWN_BY, PREVIEWED, asShown, differenceOf, gistOf } from './shown.js';
import { notify, say, update } from './ui.js';
import { count, number } from './words.js';
import { Stopped, each, throwIfStopped } from './work.js';

export const what = (images) => (images.length === 1 ? nameOf(images[0]) : count(images.length, 'image'));
export const itOrThem = (images) => (images.length === 1 ? 'it' : 'them');

/** The first refusal, with its image. */
function refusalOf(refused) {
  const [image, error] = refused[0];
  const gone = `It is no longer ${isDeleted(image) ? 'among the deleted images' : 'there, or no longer yours'}.`;
  const others = refused.length > 1 ? ` (and ${refused.length - 1} more)` : '';
  const message = `${nameOf(image)}: ${error.status === 404 ? gone : error.message}${others}`;
  const statuses = refused.map(([, one]) => one.status);
  const outdated = statuses.includes(412) || statuses.every((status) => status === 404);
  return error instanceof Failure ? Object.assign(reworded(error, message, error.help), { outdated }) : error;
}

/** The request carries the facts that the user has seen. The Image API does not know a deleted image. */
async function changeOne(action, image, values, { signal, asked }) {
  const change = (headers) => action.call(image, values, { signal, headers });
  const keys = action.shows ?? (asked ? PREVIEWED : KNOWN_BY);
  await (isDeleted(image) || action.checksItself ? change() : asShown(image, keys, change, action.sets?.(values)));
  await action.follows?.(image, values, signal);
}

/**
 * Runs action.call() for each image, and throws if one was refused. `done` collects the images that were changed, so
 * that a second try leaves them alone. `form` is that of the dialog.
 */
export async function changeAll(action, images, { values = {}, form = {}, done = new Set() } = {}) {
  const refused = [];
  const change = async (image) => {
    try {
      await changeOne(action, image, values, form);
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
  await reread(images.map((image) => image.id));
  if (refused.length) {
    throw refusalOf(refused);
  }
  if (untouched && form.signal?.aborted) {
    throw Object.assign(new Stopped(), { told: true });
  }
}

const ASKED_AGAIN = 'The question now shows the present state. Answer it again, or cancel.';
const NOTHING_LEFT = 'The question no longer applies.';

/** The present records of those images that still exist. */
const readAgain = async (images) =>
  (await each(images, ({ id }) => call('GET', `/v2/images/${id}`).catch(unlessGone))).filter(Boolean);

/** A question about images, which is put anew when what it has shown no longer holds. */
class Inquiry {
  constructor(action, then) {
    Object.assign(this, { action, succeeded: then, done: new Set() });
    this.question = { form: { asked: true }, run: (values) => this.answer(values) };
  }

  /** Returns whether the action asks anything about these images. */
  async put(images, again = false) {
    const found = await this.action.look?.(images);
    const words = this.action.question(images, found, again);
    Object.assign(this, { images, found });
    return !!words && Object.assign(this.question, { ready: () => true }, words);
  }

  /** Returns the error that stands above the new question. Without one of the hosts, it says what differs. */
  async putAgain(error) {
    const shown = new Map(this.images.filter((image) => !this.done.has(image)).map((image) => [image.id, image]));
    const present = await readAgain([...shown.values()]);
    const fitting = present.filter(this.action.fits);
    const own = present.map((image) => differenceOf(shown.get(image.id), image, PREVIEWED)).find(Boolean);
    const cause = error ?? own ?? new Failure('Other images of that name have changed meanwhile, so nothing was done.');
    this.question.ready = () => false;
    await (fitting.length && this.put(fitting, true));
    return reworded(cause, cause.message, fitting.length ? ASKED_AGAIN : NOTHING_LEFT);
  }

  async answer(values) {
    const { action, images, found, done, question } = this;
    const alone = images.length === 1;
    await question.first?.();
    if (action.look && gistOf(await action.look(images)) !== gistOf(found)) {
      throw await this.putAgain();
    }
    try {
      await changeAll(action, images, { values: { ...values, found, alone }, form: question.form, done });
    } catch (error) {
      throw error.outdated && !question.form.closed ? await this.putAgain(error) : error;
    }
    this.succeeded();
  }
}

/**
 * Asks action.question(images, found, again), and then changes the images. Without a question it changes them at once.
 * `found` is the result of action.look(images). The question's first() may object before anything is changed.
 */
export async function askToChange(action, images, then) {
  const holder = holderOf(session);
  const inquiry = new Inquiry(action, then);
  const asks = await inquiry.put(images);
  throwIfStopped({ aborted: holder !== holderOf(session) });
  return asks ? ask(inquiry.question) : changeAll(action, images).then(then);
}

/** Names images of a selection that a question does not concern. */
export const leftOut = (images, why) => remarkOn(images, why, 'Images that are left out');
