// Every button and every form of the page is made here, so that one gesture has one effect.
// tests/ui/test_buttons.mjs fails for a script that makes its own.
import { ask, attempt } from './dialog.js';
import { html, nothing } from './ui.js';

const atWork = new WeakMap(); // element -> the names of the work that it has begun, and that has not ended
let clickHasActed = false; // whether the first click of the present gesture has pressed a button

/**
 * Runs the work, unless that element has begun it already. A failure is shown in a dialog of its own, so it also
 * reaches a user who has left. Drawing may give the element another task meanwhile, which has another name.
 */
async function once(element, name, work) {
  const running = atWork.get(element) ?? atWork.set(element, new Set()).get(element);
  if (!running.has(name)) {
    running.add(name);
    element.ariaBusy = 'true';
    await attempt(work);
    running.delete(name);
    element.ariaBusy = running.size ? 'true' : null;
  }
}

/** A handler for clicks on an element that acts as a button. A menu draws its entries anew, so it stands for them. */
export const onPress = (run) => (event) => {
  const element = event.currentTarget;
  clickHasActed = true;
  event.stopPropagation();
  once(element.closest('.menu') ?? element, element.ariaLabel ?? element.textContent, () => run(event));
};

const SUBMITS = () => (clickHasActed = true);

/**
 * A button that calls run(event), and ignores clicks until the promise of that has settled. These are the options:
 * - `look`: its classes, and `label`: its name for a screen reader;
 * - `disabled`, `autofocus`, and `pressed` or `expanded` for a button that has a state;
 * - `asks()`: for work that loses something, the question of ask() that comes first; or nothing if nothing is lost now.
 */
export function button(text, run, { look = 'btn', label, disabled, autofocus, pressed, expanded, asks } = {}) {
  const act = (event) => {
    const question = asks?.();
    return question ? ask({ ...question, bad: true, run: () => run(event) }) : run(event);
  };
  return html`<button type=${run === SUBMITS ? 'submit' : 'button'} class=${look || nothing}
    aria-label=${label ?? nothing} aria-pressed=${pressed ?? nothing} aria-expanded=${expanded ?? nothing}
    ?disabled=${disabled} ?autofocus=${autofocus} @click=${run === SUBMITS ? run : onPress(act)}>${text}</button>`;
}

export const smallButton = (text, run, label) => button(text, run, { look: 'btn sm', label });

/** The button that sends the form in which it stands. */
export const submitButton = (text, options) => button(text, SUBMITS, { look: 'btn pri', ...options });

/** A form that calls run(values, element) when it is sent, and cannot be sent again until that has ended. */
export function formFor(run, content, look = nothing) {
  const submit = (event) => {
    const element = event.target;
    event.preventDefault();
    once(element, 'submit', () => run(Object.fromEntries(new FormData(element)), element));
  };
  return html`<form class=${look} @submit=${submit}>${content}</form>`;
}

/** The first click may have put anything under the pointer: the next row, a link, or the answer to its own question. */
function ignoreSecondClick(event) {
  if (event.detail === 1) {
    clickHasActed = false;
  } else if (event.detail > 1 && (clickHasActed || event.target.closest('button'))) {
    event.preventDefault();
    event.stopPropagation();
  }
}

/** A key that is held down would go on to press each button that gets the focus. */
function ignoreHeldEnter(event) {
  if (event.repeat && event.key === 'Enter' && !event.shiftKey && !event.target.value?.includes?.('\n')) {
    event.preventDefault();
    event.stopPropagation();
  }
}

/** A file field would ignore the file that it has already, although that may deserve a second try. */
function emptyFileField({ target }) {
  if (target.type === 'file') {
    target.value = '';
  }
}

addEventListener('click', ignoreSecondClick, { capture: true });
addEventListener('click', emptyFileField);
addEventListener('keydown', ignoreHeldEnter, { capture: true });
