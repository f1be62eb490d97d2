// Dialogs. Each owns its work through one abort signal, which Cancel, Escape and leaving the screen all raise.
import { button, formFor, submitButton } from './button.js';
import { holderOf, onForget, session } from './session.js';
import { breakable, html, mount, nothing, notify, problem, rememberFocus, render, unmount, update } from './ui.js';
import { Stopped } from './work.js';

const withPage = new Set(); // closes each dialog that belongs to its page

/** Dialogs go with the page on which they were opened. */
export const closeDialogs = () => withPage.forEach((close) => close());
onForget(closeDialogs);

/**
 * Opens a dialog that draws view(close), and returns close. Only its buttons and Esc end it, never a click beside it;
 * the focus then returns to where it was. `form` is what it shows, and gets the dialog's `signal`.
 */
export function open(view, { wide = false, fixed = false, closed = () => {}, form = {} } = {}) {
  const element = document.createElement('dialog');
  const work = new AbortController();
  const restoreFocus = rememberFocus();
  const close = () => {
    form.closed = true;
    if (!form.finishes) {
      work.abort(); // at once, because the event comes later
    }
    unmount(element); // what it shows may be gone
    element.close();
  };
  form.signal = work.signal;
  element.className = wide ? 'wide' : '';
  // A file field has an event of the same name, which bubbles up when its chooser is closed without a new file.
  const escape = (event) => event.target === element && (fixed ? event.preventDefault() : work.abort());
  element.addEventListener('cancel', escape);
  if (!fixed) {
    withPage.add(close);
  }
  element.addEventListener('close', () => {
    close();
    withPage.delete(close);
    element.remove();
    restoreFocus();
    closed();
    update();
  });
  const draw = () => view(close);
  mount(element, draw);
  document.body.append(element);
  render(draw(), element);
  const title = element.querySelector('h1');
  if (title) {
    form.heading = title.textContent;
    title.id = `t${Math.random().toString(36).slice(2)}`;
    element.setAttribute('aria-labelledby', title.id);
  }
  element.showModal();
  return close;
}

/** “Done” is no Cancel: it closes the dialog, and lets the change finish that the user has just asked for. */
export const doneButton = (form, close) =>
  button('Done', () => ((form.finishes = true), close()));

/** A dialog that asks nothing. Its `title`, body() and buttons(close) are drawn anew with each update. */
export function show(title, body, { done = false, buttons = () => nothing, ...options } = {}) {
  const last = (close) =>
    done ? doneButton(options.form, close) : button('Close', close);
  const view = (close) => html`<header><h1>${breakable(typeof title === 'function' ? title() : title)}</h1></header>
    <div class="in">${problem(options.form?.error)}${body()}</div>
    <footer>${buttons(close)}<span class="sp"></span>${last(close)}</footer>`;
  return open(view, options);
}

/** After a logout, the next person at this browser is not told. */
export const notDone = (error) => session && !(error instanceof Stopped) && show('Not done', () => problem(error));

/** Says what the user has left undone by closing a dialog. The first sentence for a stop is the most exact one. */
function tellStop(error, sentence) {
  if (error instanceof Stopped && session && !error.told) {
    error.told = true;
    notify(sentence);
  }
}

/** The work of a dialog failed: the dialog says it, or another one when it was closed meanwhile. */
export function fail(form, error) {
  form.error = error;
  if (form.signal?.aborted || form.finishes) {
    tellStop(error, `The change was not completed, because you closed the dialog “${form.heading}”.`);
    notDone(error);
  }
  update();
}

/** For promise.catch(): says what is left undone if the user cancels between two steps. */
export const ifStopped = (sentence) => (error) => {
  tellStop(error, sentence);
  throw error;
};

/**
 * Runs work(signal) of an open dialog, which is `busy` meanwhile. Returns whether it has succeeded. If the work makes
 * something that is shown only once, shown(result) draws it, and gets a dialog of its own if this one was closed.
 */
export async function workIn(form, work, shown) {
  const holder = holderOf(session);
  Object.assign(form, { busy: true, error: null });
  update();
  try {
    const result = await work(form.signal);
    if (shown && form.closed && holder === holderOf(session)) {
      show(form.heading, () => shown(result), { wide: true });
    }
    return true;
  } catch (error) {
    fail(form, error);
    return false;
  } finally {
    form.busy = false;
    update();
  }
}

/**
 * A question whose answer does something: stays open, with the reason, when that fails. With `bad` the answer
 * destroys something, so the focus is on the other one: a stray Enter changes nothing. run(values, signal) gets the
 * values of the fields in `text` by their names. Unless ready() is true, the answer cannot be given. With `fill`,
 * the first field gets the focus. The caller may change `question` to ask again.
 */
export function ask(question) {
  const { run, form = {}, fill } = question;
  const draw = (close) => {
    const { title, text, yes, no = 'Cancel', bad = false, ready = () => true } = question;
    const go = async (values) => {
      if (await workIn(form, (signal) => run(values, signal))) {
        close();
      }
    };
    const answer = { look: `btn ${bad ? 'bad' : 'pri'}`, disabled: form.busy || !ready(), autofocus: !bad && !fill };
    return formFor(go, html`<header><h1>${breakable(title)}</h1></header>
      <div class="in">${problem(form.error)}${typeof text === 'function' ? text() : text}</div>
      <footer>
        <span class="sp mut" role="status">${(form.busy && form.progress) || nothing}</span>
        ${button(no, close, { autofocus: bad })}
        ${submitButton(yes, answer)}
      </footer>`);
  };
  return open(draw, { form });
}

/** Runs a change that asks nothing; a refusal is shown. */
export async function attempt(run) {
  try {
    await run();
  } catch (error) {
    notDone(error);
  }
}
