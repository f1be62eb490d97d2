// What the screens share: drawing, dialogs, words for sizes and times.
import { html, nothing, render } from './lit-html.js';
import { Failure, hosts, session } from './api.js';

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

// ---- the focus --------------------------------------------------------------------------------

let away = null; // where the focus was, while that control is disabled

/** What can be used now: the controls of the dialog on top, or of the page. */
const controls = () => [...([...document.querySelectorAll('dialog')].at(-1) ?? document).querySelectorAll('a[href], button, input, textarea, select, summary')];

function placeOf(at) {
  const all = controls();
  return { at, before: all.slice(0, Math.max(0, all.indexOf(at))) };
}

/** The focus goes to what stands where its control was, or waits until that works again: then the answer is @place. */
function giveBack(place) {
  const { at, before } = place;
  if (at.isConnected && at.matches(':disabled')) {
    return place;
  }
  if (!at.isConnected) {
    const all = controls().filter((c) => !c.disabled && c.checkVisibility());
    const next = all.indexOf(before.findLast((c) => all.includes(c))) + 1;
    const near = next || all[0]?.closest('dialog') ? (all[next] ?? all[next - 1]) : all.find((c) => c.autofocus); // a new page
    near?.focus({ preventScroll: true });
  } else if (place === away) {
    at.focus({ preventScroll: true });
  }
  return null;
}

// ---- words ------------------------------------------------------------------------------------

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** 597 MiB, 18.2 GiB. */
export function bytes(n) {
  let unit = 0;
  while (n >= 1000 && unit < UNITS.length - 1) {
    n /= 1024;
    unit++;
  }
  return `${n < 10 && unit > 0 ? n.toFixed(1) : n < 100 && unit > 2 ? n.toFixed(1) : Math.round(n)} ${UNITS[unit]}`;
}

/** "175 of 252 GiB". */
export function of(part, whole) {
  const [a, b] = [bytes(part).split(' '), bytes(whole)];
  return `${b.endsWith(` ${a[1]}`) ? a[0] : a.join(' ')} of ${b}`;
}

/** 12,345 */
export const number = (n) => `${n}`.replace(/\B(?=(\d{3})+$)/g, ',');
export const count = (n, one, many = one + 's') => `${number(n)} ${n === 1 ? one : many}`;

// Without Intl, whose first use takes longer than all else that the page does before it is drawn.
const MONTHS = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ');
const WEEKDAYS = 'Sun Mon Tue Wed Thu Fri Sat'.split(' ');
const clock = (...parts) => parts.map((n) => `${n}`.padStart(2, '0')).join(':');
const today = (t) => t.toDateString() === new Date().toDateString();

/** "today 09:41", "12 Dec", "12 Dec 2024". */
export function day(time) {
  const t = new Date(time);
  const year = t.getFullYear();
  return today(t) ? `today ${clock(t.getHours(), t.getMinutes())}` : `${t.getDate()} ${MONTHS[t.getMonth()]}${year === new Date().getFullYear() ? '' : ` ${year}`}`;
}

/** "14:02:17", or with the day when it was not today. */
export function moment(time) {
  const t = new Date(time);
  return today(t) ? clock(t.getHours(), t.getMinutes(), t.getSeconds()) : `${day(t)} ${clock(t.getHours(), t.getMinutes())}`;
}

/** "today 09:41", "Tue 12 Dec 02:17": enough to tell one night's backup from another. */
export function dayAndHour(time) {
  const t = new Date(time);
  return today(t) ? day(t) : `${WEEKDAYS[t.getDay()]} ${moment(t)}`;
}

/** "40 s", "6 min", "3 h", "2 days". */
export function span(seconds) {
  const s = Math.max(0, Math.round(seconds));
  return s < 100 ? `${s} s` : s < 5400 ? `${Math.round(s / 60)} min` : s < 129600 ? `${Math.round(s / 3600)} h` : `${Math.round(s / 86400)} days`;
}

/** What an address says, also one that was typed wrongly. */
export function decoded(address) {
  try {
    return decodeURIComponent(address);
  } catch {
    return address;
  }
}

/** Browsers wrap a name at its spaces and hyphens, and otherwise inside a word. This lets them wrap at other separators too. */
export const breakable = (name) => name.split(/(?<=_|[./](?=\p{L}))/u).map((part, n) => (n ? html`<wbr />${part}` : part));

export const cap = (text) => text.charAt(0).toUpperCase() + text.slice(1);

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

/** Browsers say it in their own words when a module does not arrive. They do not ask for it again. */
const partial = (error) =>
  /module/i.test(error.message) &&
  new Failure('The host of this page stopped answering before the page was complete.', {
    help: html`Open it at another one: ${hosts.slice(1).map((h) => html`<a class="link" href=${`${h}/ui/`}>${new URL(h).host}</a> `)}If its address has moved, reload the page.`,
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
  return html`<div class="note er" role="alert">
    <p>${sentence(known ? error.message : `The page made a mistake: ${error.message}`)} ${known ? error.help : 'Load it again.'}</p>
    ${error.id ? html`<button type="button" class="btn sm" @click=${() => copy(error.id)}>Copy request id</button>` : nothing}
    ${again ? html`<button type="button" class="btn sm" @click=${again}>Try again</button>` : nothing}
  </div>`;
}

export async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    say('Copied');
  } catch {
    say('The browser does not let the page copy: select the text, and copy it by hand.');
  }
}

export const copyButton = (text, what = '', look = 'btn sm') =>
  html`<button type="button" class=${look} aria-label=${`Copy ${what}`.trim()} @click=${() => copy(typeof text === 'function' ? text() : text)}>Copy</button>`;

/** A command to run in a shell. */
export const command = (line) => html`<div class="do"><code class="cmd">${line}</code>${copyButton(line, 'command')}</div>`;

/** Not for texts that may have a user's words, such as an image's name. */
export const withCode = (text) => text.split('`').map((part, n) => (n % 2 ? html`<code>${part}</code>` : part));

// ---- dialogs ----------------------------------------------------------------------------------

const withPage = new Set(); // closes each dialog that belongs to its page

/** Dialogs go with the page on which they were opened. */
export const closeDialogs = () => withPage.forEach((close) => close());

/**
 * Opens a dialog that draws view(close). Only its buttons and Esc end it, never a click beside it;
 * the focus then returns to where it was. `form`: what it shows; see fail().
 * @param {(close: () => void) => any} view
 * @param {{wide?: boolean, fixed?: boolean, closed?: () => void, form?: any}} [options]
 */
export function open(view, { wide = false, fixed = false, closed = () => {}, form = {} } = {}) {
  const element = document.createElement('dialog');
  const close = () => {
    views.delete(element); // what it shows may be gone
    element.close();
  };
  element.className = wide ? 'wide' : '';
  if (fixed) {
    element.addEventListener('cancel', (event) => event.preventDefault());
  } else {
    withPage.add(close);
  }
  element.addEventListener('close', () => {
    views.delete(element);
    withPage.delete(close);
    element.remove();
    form.gone = true;
    away = from.at.isConnected ? null : from; // it stood in a row that was deleted, say
    closed();
    update();
  });
  form.gone = false;
  const draw = () => view(close);
  const from = placeOf(document.activeElement);
  views.set(element, draw);
  document.body.append(element);
  render(draw(), element);
  const title = element.querySelector('h1');
  if (title) {
    title.id = `t${Math.random().toString(36).slice(2)}`;
    element.setAttribute('aria-labelledby', title.id);
  }
  element.showModal();
  return close;
}

/** After a logout, the next person at this browser is not told. */
const notDone = (error) =>
  session &&
  open((close) => html`<header><h1>Not done</h1></header><div class="in">${problem(error)}</div><footer><span class="sp"></span><button class="btn pri" @click=${close}>Close</button></footer>`);

/** The work of a dialog failed: the dialog says it, or another one when it was closed meanwhile. */
export function fail(form, error) {
  form.error = error;
  if (form.gone) {
    notDone(error);
  }
  update();
}

/**
 * A question whose answer does something: stays open, with the reason, when that fails. With `bad` the answer
 * destroys something, so the focus is on the other one: a stray Enter changes nothing. run() gets the values of the
 * fields in `text` by their names.
 */
export function ask({ title, text, yes, no = 'Cancel', bad = false, run }) {
  const form = { error: null, busy: false };
  const draw = (close) => {
    const go = async (event) => {
      event.preventDefault();
      Object.assign(form, { busy: true, error: null });
      update();
      try {
        await run(Object.fromEntries(new FormData(event.target)));
        close();
      } catch (error) {
        fail(form, error);
      }
      form.busy = false;
      update();
    };
    return html`<form @submit=${go}>
      <header><h1>${breakable(title)}</h1></header>
      <div class="in">${problem(form.error)}${typeof text === 'function' ? text() : text}</div>
      <footer>
        <span class="sp"></span><button type="button" class="btn" ?autofocus=${bad} @click=${close}>${no}</button>
        <button class=${`btn ${bad ? 'bad' : 'pri'}`} ?disabled=${form.busy} ?autofocus=${!bad}>${yes}</button>
      </footer>
    </form>`;
  };
  open(draw, { form });
}

/** A control of a form with its label, and a hint beneath it. */
export const labelled = (label, control, hint) => html`<label class="fld"><span>${label}</span>${control}${hint ? html`<small>${hint}</small>` : nothing}</label>`;

/** The options of a select, from [value, text] pairs. */
export const options = (pairs, selected) => pairs.map(([value, text]) => html`<option value=${value} .selected=${value === selected}>${text}</option>`);

/** Runs a change that asks nothing; a refusal is shown. */
export async function attempt(run) {
  try {
    await run();
  } catch (error) {
    notDone(error);
  }
}

/** Actions behind three dots, which items() tells when they are asked for; closes itself when one is chosen, by Esc, or when the focus leaves. */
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
      all.at((all.indexOf(document.activeElement) + step + (step < 0 && !all.includes(document.activeElement) ? 1 : 0)) % all.length)?.focus();
      event.preventDefault();
      event.stopPropagation();
    }
  };
  const chosen = (event, run) => {
    const box = event.currentTarget.closest('details');
    box.open = false;
    box.querySelector('summary').focus(); // where the focus returns to after a dialog
    run();
  };
  const draw = ({ currentTarget: box }) => {
    const pop = box.lastElementChild;
    render(box.open ? items().filter(Boolean).map(([text, run]) => html`<button type="button" @click=${(e) => chosen(e, run)}>${text}</button>`) : nothing, pop);
    if (box.open) {
      // Fixed, as tables that scroll would cut it off; above the dots where there is no room beneath them.
      const { top, bottom, right } = box.getBoundingClientRect();
      const under = bottom + pop.offsetHeight + 8 < innerHeight;
      Object.assign(pop.style, { top: `${under ? bottom + 4 : top - pop.offsetHeight - 4}px`, right: `${document.documentElement.clientWidth - Math.max(right, pop.offsetWidth + 8)}px` });
      // The event of a scroll that brought the dots into view can arrive after the menu has opened.
      const watch = () => addEventListener('scroll', () => {
        const now = box.getBoundingClientRect();
        box.open &&= Math.hypot(now.top - top, now.right - right) < 2;
        box.open && watch();
      }, { once: true, capture: true });
      watch();
    }
  };
  // At once: the toggle event may come after the next key.
  const press = (event) => {
    const box = event.currentTarget.parentNode;
    event.preventDefault();
    box.open = !box.open;
    draw({ currentTarget: box });
  };
  return html`<details class="menu" @toggle=${draw} @focusout=${away} @keydown=${key}>
    <summary class="ic" aria-label=${label} @click=${press}></summary>
    <div class="pop at"></div>
  </details>`;
}

/** Grey rows of the right height until the first data. */
export const bones = (rows, columns) =>
  Array.from({ length: rows }, () => html`<tr class="bone" aria-hidden="true">${columns.map((w) => html`<td><span class=${w}></span></td>`)}</tr>`);
