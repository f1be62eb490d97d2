// What happened: who changed what, and what the cluster did. The page Health shows the newest events, and
// the page Activity all of them, with filters.
import { call } from './api.js';
import { smallButton } from './button.js';
import { navigate, place } from './place.js';
import { isAdmin } from './session.js';
import { html, nothing, options, problem, update } from './ui.js';
import { count, hasWord, moment, searchable, wordsOf } from './words.js';
import { optional } from './work.js';

/** The newest events of the cluster. */
export let newest = [];

export async function readEvents() {
  if (isAdmin()) {
    newest = (await optional(call('GET', '/v1/events?about=cluster&limit=8')))?.events ?? newest;
    update();
  }
}

/** The versions of an image have one name, so the end of its ID tells them apart. */
const endOfId = (e) => (e.object?.type === 'image' && e.object.id ? ` [${e.object.id.slice(-8)}]` : '');

const NAME_IN_TEXT = 48; // characters, after which a text cuts a name off

function withWholeName(text, name) {
  const characters = [...(name ?? '')];
  const cut = `"${characters.slice(0, NAME_IN_TEXT).join('')}..."`;
  return characters.length > NAME_IN_TEXT ? text.replaceAll(cut, () => `"${name}"`) : text;
}

/** What a row says of an event, which is also what the search finds. `more` is the actor's tooltip. */
function describe(e) {
  const renamed = e.old?.name && e.new?.name; // both may begin alike, so the text cannot be completed
  const former = e.old?.owner ? ` Its former owner was ${e.old.owner_name ?? e.old.owner}.` : '';
  const formerName = e.old?.owner !== undefined && e.old.name ? ` Its former name was "${e.old.name}".` : '';
  const user = [e.user_id && `User ${e.user_id}`, e.project && `in project ${e.project}`].filter(Boolean).join(' ');
  return {
    text: `${renamed ? e.text : withWholeName(e.text, e.object?.name)}${former}${formerName}${endOfId(e)}`,
    actor: e.actor,
    more: user || (e.host ? 'Somebody used the command on this host, without a login' : ''),
    unsaid: [e.kind, e.request_id, e.object?.id, e.object?.name, e.old?.name, e.old?.owner, e.user_id, e.project],
  };
}

export function row(e) {
  const { text, actor, more } = describe(e);
  const by = actor ? html` <small class="mut" title=${more}>${actor}</small>` : nothing;
  return html`<li><time>${moment(e.at)}</time><span>${text}${by}</span></li>`;
}

function wordsAbout(e) {
  const { text, actor, unsaid } = describe(e);
  return searchable([text, actor, ...unsaid]);
}

// ---- all events -------------------------------------------------------------------------------

const PAGE = 1000; // events in one request
const ROWS = 100; // that are shown at first, and added by “Older”
const PERIODS = [['', 'Any time'], ['1', 'Last hour'], ['24', 'Last day'], ['168', 'Last week']];
const KINDS = {
  Images: /^image\./,
  Failures: /failed$|^host\.down|^warning\.raised/,
  Hosts: /^(host|leader|endpoint|disk)\.|^cluster\.(taken_over|recovered)$/,
  Warnings: /^warning\./,
  'Users and projects': /^(user|project|domain|role|credential|quota)\./,
};

/** list: the newest first; older: the marker of what is not read yet. */
const log = { list: null, older: null, rows: ROWS, error: null, busy: false };

export const forgetEvents = () => Object.assign(log, { list: null, older: null, rows: ROWS });

const isRecent = (e) => !place.params.hours || Date.parse(e.at) > Date.now() - Number(place.params.hours) * 3600000;

function matching() {
  const { q = '', kind } = place.params;
  const words = wordsOf(q);
  const has = (text) => words.every((word) => hasWord(text, word));
  const hasWords = (e) => !words.length || has(wordsAbout(e));
  return (log.list ?? []).filter((e) => isRecent(e) && (!Object.hasOwn(KINDS, kind) || KINDS[kind].test(e.kind)) && hasWords(e));
}

const needsOlder = () => log.older && log.list.slice(-1).every(isRecent) && matching().length <= log.rows;

/** Reads the new events, and then older ones until enough of them match. */
export async function readAllEvents() {
  if (log.busy) {
    return;
  }
  log.busy = true;
  try {
    if (log.list?.length) {
      const { events } = await call('GET', `/v1/events?limit=${PAGE}&after=${log.list[0].id}`);
      log.list?.unshift(...events.reverse());
    } else {
      ({ events: log.list, next: log.older } = await call('GET', `/v1/events?limit=${2 * ROWS}`));
    }
    while (needsOlder()) {
      const page = await call('GET', `/v1/events?limit=${PAGE}&marker=${log.older}`);
      log.list?.push(...page.events);
      log.older = log.list && page.next;
    }
    log.error = null;
  } catch (error) {
    log.error = error;
  }
  log.busy = false;
  update();
}

function show(rows) {
  log.rows = rows;
  update();
  if (needsOlder()) {
    readAllEvents();
  }
}

export function allEvents() {
  const set = (key) => (event) => (navigate({ [key]: event.target.value }, key === 'q' ? key : ''), show(ROWS));
  const { q = '', kind = '', hours = '' } = place.params;
  const kinds = isAdmin() ? Object.keys(KINDS) : ['Failures'];
  const found = matching();
  return html`<section class="sec"><h2>Events</h2>${problem(log.error, readAllEvents)}
    <div class="flt">
      <label class="find"><input type="search" aria-label="Search events" placeholder="Text, user, project or request ID" .value=${q} @input=${set('q')} /></label>
      <select aria-label="Kind" @change=${set('kind')}>${options([['', 'Any kind'], ...kinds.map((k) => [k, k])], kind)}</select>
      <select aria-label="Period" @change=${set('hours')}>${options(PERIODS, hours)}</select>
    </div>
    ${found.length ? html`<ol class="ev card">${found.slice(0, log.rows).map(row)}</ol>` : nothing}
    <div class="foot">${found.length > log.rows ? smallButton('Older', () => show(log.rows + ROWS)) : !log.list || needsOlder() ? 'Reading the events' : count(found.length, 'event')}</div>
  </section>`;
}
