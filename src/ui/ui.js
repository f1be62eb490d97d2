// What the screens share: drawing, the focus, messages, and parts of forms and tables.
import { hosts } from './api.js';
import { button, smallButton } from './button.js';
import { Failure, inPageWords } from './failure.js';
import { onForget } from './session.js';
import { html, nothing, render } from './lit-html.js';

export { html, nothing, render };

// ---- drawing ----------------------------------------------------------------------------------

const views = new Map(); // element -> template function
let waiting = false;

function drawAll() {
  const at = document.activeElement;
  waiting = false;
  const place = at === document.body ? away : placeOf(at);
  for (const [element, view] of views) {
    render(view(), element);
  }
  away = place && giveBack(place);
}

/** Draws again what changed, once for all changes of the moment. */
export function update() {
  if (!waiting) {
    waiting = true;
    queueMicrotask(drawAll);
  }
}

export function mount(element, view) {
  views.set(element, view);
  update();
}

export const unmount = (element) => views.delete(element);

// ---- the focus --------------------------------------------------------------------------------

let away = null; // where the focus was, while that control is disabled

/** What can be used now: the controls of the dialog on top, or of the page. */
const controls = () => [
  ...([...document.querySelectorAll('dialog')].at(-1) ?? document).querySelectorAll(
    'a[href], button, input, textarea, select, summary',
  ),
];

/** The label of a control names its row. Rows that may have the same name also have a `data-row`. */
const purposeOf = (c) => c.ariaLabel && c.ariaLabel + c.closest('[data-row]')?.dataset.row;

function placeOf(at) {
  const all = controls();
  return { at, purpose: purposeOf(at), before: all.slice(0, Math.max(0, all.indexOf(at))) };
}

/** When rows come or go, drawing gives a control to another row. Returns whether the focus has followed its own. */
function followRow({ at, purpose }) {
  const isLost = purpose && (!at.isConnected || purposeOf(at) !== purpose);
  const heir = isLost && controls().find((c) => purposeOf(c) === purpose);
  return heir && (heir.focus({ preventScroll: true }), heir === document.activeElement);
}

/** Returns a function for the end of a dialog. The control that has the focus now may be gone by then. */
export function rememberFocus() {
  const from = placeOf(document.activeElement);
  return () => (away = followRow(from) || from.at.isConnected ? null : from);
}

/** The focus goes to what stands where its control was, or waits until that works again: then the answer is @place. */
function giveBack(place) {
  const { at, before } = place;
  if (followRow(place)) {
    return null;
  }
  if (at.isConnected && at.matches(':disabled')) {
    return place;
  }
  if (!at.isConnected) {
    const all = controls().filter((c) => !c.disabled && c.checkVisibility());
    const next = all.indexOf(before.findLast((c) => all.includes(c))) + 1;
    // With none before it, this is a new page.
    const near = next || all[0]?.closest('dialog') ? (all[next] ?? all[next - 1]) : all.find((c) => c.autofocus);
    near?.focus({ preventScroll: true });
  } else if (place === away) {
    at.focus({ preventScroll: true });
  }
  return null;
}

// ---- words ------------------------------------------------------------------------------------

/** Browsers wrap a name at spaces and hyphens, or else inside a word. This lets them wrap at other separators too. */
export const breakable = (name) =>
  name.split(/(?<=_|[./](?=\p{L}))/u).map((part, n) => (n ? html`<wbr />${part}` : part));

// ---- messages ---------------------------------------------------------------------------------

let told = 0;

/** A short word on what was done; read aloud too. */
export function say(text) {
  const toast = document.getElementById('say');
  toast.textContent = text;
  toast.hidePopover();
  toast.showPopover(); // above an open dialog too
  clearTimeout(told);
  told = setTimeout(() => toast.hidePopover(), 5000);
}

const notes = new Set();
onForget(() => notes.clear());

/** What the user must not miss. It stays at the top of the page until it is closed. */
export function notify(text) {
  notes.add(text);
  say(text);
  update();
}

export const notifications = () =>
  [...notes].map((text) =>
    note(
      text,
      '',
      smallButton('Dismiss', () => (notes.delete(text), update())),
    ),
  );

/** A box with a sentence, and perhaps buttons. `look` is 'er' for what is broken. */
export const note = (text, look = '', buttons = nothing) =>
  html`<div class=${`note ${look}`}><p>${text}</p>${buttons}</div>`;

/**
 * Lets the browser save what is at that address. A link to another origin would count as leaving the page, which
 * disturbs uploads, so a frame asks for it. A frame reports a load only if it has got something else than a download.
 */
export function saveFrom(href, download = '') {
  if (new URL(href).origin === location.origin) {
    Object.assign(document.createElement('a'), { href, download }).click();
    return;
  }
  const frame = Object.assign(document.createElement('iframe'), { src: href, hidden: true });
  frame.addEventListener('load', () => {
    frame.remove();
    notify(`The download from ${new URL(href).host} has not begun. Try it again.`);
  });
  document.body.append(frame);
}

const linkToHost = (url) => html`<a class="link" href=${`${url}/ui/`}>${new URL(url).host}</a> `;

/** Browsers say it in their own words when a module does not arrive. They do not ask for it again. */
const partial = (error) =>
  /module/i.test(error.message) &&
  new Failure('The host of this page stopped answering before the page was complete.', {
    help: html`Open it at another one: ${hosts.slice(1).map(linkToHost)}If its address has moved, reload the page.`,
  });

/** With a full stop: the hosts leave it out of some messages. */
const sentence = (text) => (/[.!?]$/.test(text) ? text : `${text}.`);

/** What happened, what helps, and the request id to copy. */
export function problem(error, again) {
  if (!error) {
    return nothing;
  }
  error = (!(error instanceof Failure) && partial(error)) || error;
  const known = error instanceof Failure;
  const said = known ? inPageWords(error.message) : `The page made a mistake: ${error.message}`;
  return html`<div class="note er" role="alert">
    <p>${sentence(said)} ${known ? error.help : 'Load it again.'}</p>
    ${error.id ? smallButton('Copy request id', () => copy(error.id)) : nothing}
    ${again ? smallButton('Try again', again) : nothing}
  </div>`;
}

export async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    say('Copied');
  } catch (error) {
    say(`The browser does not let the page copy (${error.name}): select the text, and copy it by hand.`);
  }
}

export const copyButton = (text, what = '', look = 'btn sm') =>
  button('Copy', () => copy(typeof text === 'function' ? text() : text), { look, label: `Copy ${what}`.trim() });

/** A command to run in a shell. */
export const command = (line) =>
  html`<div class="do"><code class="cmd">${line}</code>${copyButton(line, 'command')}</div>`;

/** Not for texts that may have a user's words, such as an image's name. */
export const withCode = (text) => text.split('`').map((part, n) => (n % 2 ? html`<code>${part}</code>` : part));

// ---- parts of forms and tables ----------------------------------------------------------------

/** A control of a form with its label, and a hint beneath it. */
export const labelled = (label, control, hint) => html`<label class="fld"><span>${label}</span
    >${control}${hint ? html`<small>${hint}</small>` : nothing}</label>`;

/** The options of a select, from [value, text] pairs. */
export const options = (pairs, selected) =>
  pairs.map(([value, text]) => html`<option value=${value} .selected=${value === selected}>${text}</option>`);

const BENEATH_HEAD = 52; // pixels, as in the style of .pop.at: the page's head would cover the menu of a panel

/** Actions behind three dots, which items() tells. It closes when one is chosen, by Esc, or when the focus leaves. */
export function menu(label, items) {
  const away = (event) => {
    if (!event.currentTarget.contains(event.relatedTarget)) {
      event.currentTarget.open = false;
    }
  };
  const key = (event) => {
    const box = event.currentTarget;
    const all = [...box.querySelectorAll('.pop button:not(:disabled)')];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === 'Escape' && box.open) {
      box.open = false;
      box.querySelector('summary').focus();
      event.stopPropagation();
    } else if (step && box.open) {
      all
        .at(
          (all.indexOf(document.activeElement) + step + (step < 0 && !all.includes(document.activeElement) ? 1 : 0)) %
            all.length,
        )
        ?.focus();
      event.preventDefault();
      event.stopPropagation();
    }
  };
  const chosen = (event, run) => {
    const box = event.currentTarget.closest('details');
    box.open = false;
    box.querySelector('summary').focus(); // where the focus returns to after a dialog
    return run();
  };
  const draw = ({ currentTarget: box }) => {
    const pop = box.lastElementChild;
    render(
      box.open
        ? items()
            .filter(Boolean)
            .map(([text, run]) => button(text, (e) => chosen(e, run), { look: '' }))
        : nothing,
      pop,
    );
    if (box.open) {
      // Fixed, as tables that scroll would cut it off; above the dots where there is no room beneath them.
      const { top, bottom, right } = box.getBoundingClientRect();
      const under = bottom + pop.offsetHeight + 8 < innerHeight;
      Object.assign(pop.style, {
        top: `${under ? bottom + 4 : Math.max(BENEATH_HEAD, top - pop.offsetHeight - 4)}px`,
        right: `${document.documentElement.clientWidth - Math.max(right, pop.offsetWidth + 8)}px`,
      });
      // The event of a scroll that brought the dots into view can arrive after the menu has opened.
      const watch = () =>
        addEventListener(
          'scroll',
          () => {
            const now = box.getBoundingClientRect();
            box.open &&= Math.hypot(now.top - top, now.right - right) < 2;
            box.open && watch();
          },
          { once: true, capture: true },
        );
      watch();
    }
  };
  // At once: the toggle event may come after the next key.
  const openOrClose = (event) => {
    const box = event.currentTarget.parentNode;
    event.preventDefault();
    box.open = !box.open;
    draw({ currentTarget: box });
  };
  return html`<details class="menu" @toggle=${draw} @focusout=${away} @keydown=${key}>
    <summary class="ic" aria-label=${label} @click=${openOrClose}></summary>
    <div class="pop at"></div>
  </details>`;
}

const bone = (width) => html`<td><span class=${width}></span></td>`;

/** Grey rows of the right height until the first data. */
export const bones = (rows, columns) =>
  Array.from({ length: rows }, () => html`<tr class="bone" aria-hidden="true">${columns.map(bone)}</tr>`);
