// The events of one image, for its panel. Only its owner and administrators get any.
import { call } from './api.js';
import { smallButton } from './button.js';
import { row } from './events.js';
import { onForget } from './session.js';
import { html, nothing, update } from './ui.js';
import { optional } from './work.js';

const PAGE = 1000; // events in one request
const ROWS = 5; // that are shown at first
const FRESH_MS = 2000;

/** list: the newest first; after: the last event of any image that the host has looked at. */
const nothingOf = (id) => ({ id, list: [], after: 0, all: false, busy: false, at: 0 });
let known = nothingOf('');
onForget(() => (known = nothingOf('')));

async function read(mine) {
  mine.busy = true;
  const path = `/v1/events?image=${mine.id}&limit=${PAGE}&after=${mine.after}`;
  const page = await optional(call('GET', path, { quiet: true }));
  const full = page?.events.length === PAGE;
  Object.assign(mine, { busy: false, at: full ? 0 : Date.now(), after: page?.next ?? mine.after });
  const news = page?.events ?? [];
  mine.list.unshift(...news.reverse());
  if (news.length || full) {
    update();
  }
}

/** The section of the panel. It also serves an image that is deleted. */
export function eventsOf(id) {
  if (known.id !== id) {
    known = nothingOf(id);
  }
  if (id && !known.busy && Date.now() - known.at > FRESH_MS) {
    read(known);
  }
  const { list, all } = known;
  const more = smallButton(`Show all ${list.length} events`, () => ((known.all = true), update()));
  return list.length
    ? html`<section><h2>Events</h2><ol class="ev">${list.slice(0, all ? undefined : ROWS).map(row)}</ol>
        ${!all && list.length > ROWS ? more : nothing}</section>`
    : nothing;
}
