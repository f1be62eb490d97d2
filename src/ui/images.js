// The list of images: search, filters, marked rows, and the uploads above it.
import { ACTIONS, entriesFor } from './actions.js';
import { frozen } from './api.js';
import { button, onPress, smallButton } from './button.js';
import { attempt } from './dialog.js';
import { projectName } from './directory.js';
import { imagesInRows, listRows, toggleGroup } from './groups.js';
import { buildOf, endOfId, isVersion, versionMark } from './history.js';
import {
  conditionOf, dateOf, isDeleted, isShelved, kindOf, nameOf, nounOf, now, openImage, ownerOf, refresh, searchAll,
  totalSize,
} from './list.js';
import { linkTo, navigate, onPlace, place, searchFor } from './place.js';
import { uploads } from './progress.js';
import { may, memberCount } from './rights.js';
import {
  NO_FILTER, about, filter, filtered, followFilter, found, foundElsewhere, hasNamesake, marked, order, sums,
} from './search.js';
import { isAdmin, session } from './session.js';
import { health, lacking, places } from './status.js';
import { bones, breakable, html, menu, note, nothing, options, problem, render, update } from './ui.js';
import { jobs } from './upload.js';
import { bytes, count, day, dayAndHour, number, of, span } from './words.js';
import { every } from './work.js';

const BLOCK = 10; // rows that are drawn or left out together: thousands of rows would make the page slow

let inWindow = [0, 2]; // the first and the last block in the window
let rowHeight = 45;
let panel = null; // image.js, once it was asked for
let panelId = '';
let stops = [];

const lists = { '': 'Main list', hidden: 'Hidden images', community: 'Community images', declined: 'Declined images', deleted: 'Deleted images' };
const kinds = { '': 'All', images: 'Images', snapshots: 'Snapshots', backups: 'Backups' };
const ages = { 1: 'Over a day', 7: 'Over a week', 30: 'Over 30 days', 90: 'Over 90 days', 180: 'Over 180 days', 365: 'Over a year' };
const showsDeleted = () => filter.list === 'deleted';

/** Status, as everybody understands it: a word and the shape of its tile. */
export const states = {
  active: ['Ready', 'ok'],
  queued: ['No data yet', 'off'],
  saving: ['Uploading', 'run'],
  uploading: ['Staging', 'run'],
  importing: ['Importing', 'run'],
  deactivated: ['Deactivated', 'off'],
  killed: ['Failed', 'bad'],
  upload_failed: ['Upload failed', 'bad'],
  data_lost: ['Data lost', 'bad'],
  unavailable: ['Unavailable', 'bad'],
  mislabelled: ['Wrong format', 'wa'],
  unbootable: ['May not boot', 'wa'],
  truncated: ['Truncated', 'wa'],
  pending_delete: ['Being deleted', 'off'],
};

/** An image is queued while its pieces arrive, so this page knows more about its own uploads. */
function stateOf(image) {
  const job = image.status === 'queued' && jobs.find((j) => j.image === image.id);
  if (job?.state === 'failed' || job?.refusal) {
    return states.upload_failed;
  }
  if (job && !['broken', 'paused'].includes(job.state)) {
    return states.saving;
  }
  return states[conditionOf(image)] ?? [isDeleted(image) ? 'Deleted' : image.status, 'off'];
}

const WORST_FIRST = ['bad', 'wa', 'run', 'off', 'ok'];

/** [text, shape] of each state that a closed row shows. A night that is being uploaded must not hide a failed one, nor that a lost one. */
function statesOfGroup(images) {
  const all = images.map(stateOf);
  const shape = WORST_FIRST.find((worst) => all.some((state) => state[1] === worst));
  const words = all.filter((state) => state[1] === shape).map(([word]) => word);
  return [...new Set(words)].sort().slice(0, 2).map((word) => { // the row has room for two
    const alike = words.filter((other) => other === word).length;
    return [alike < images.length ? `${word}: ${number(alike)}` : word, shape];
  });
}

/** Which rows are in the window, or near it. */
function look() {
  if (list_.isConnected) {
    rowHeight = list_.querySelector('tbody:not(.gap) tr')?.getBoundingClientRect().height || rowHeight;
    const { top } = list_.getBoundingClientRect();
    const next = [0, innerHeight].map((edge) => Math.max(0, Math.floor((edge - top) / (rowHeight * BLOCK))));
    if (next.join() !== inWindow.join()) {
      inWindow = next;
      update();
    }
  }
}

function followPlace() {
  if (place.screen === 'images' && stops.length) {
    followFilter();
    openImage(place.rest);
  }
}
onPlace(followPlace);

export function start() {
  stops = [() => openImage(''), () => removeEventListener('scroll', look), () => removeEventListener('resize', look)];
  followPlace();
  stops.push(every(10000, refresh));
  addEventListener('scroll', look, { passive: true });
  addEventListener('resize', look);
}

export function stop() {
  stops.splice(0).forEach((f) => f());
}

export const copiesOf = (id) => places.get(id);

// ---- what is shown ----------------------------------------------------------------------------

function clear() {
  document.getElementById('find')?.focus(); // the button goes away
  navigate(NO_FILTER);
}

// ---- actions ----------------------------------------------------------------------------------

const add = (name, ...args) => attempt(async () => (await import('./add.js'))[name](...args));
const openCli = (adds) => attempt(async () => (await import('./cli.js')).openCli(adds));

const mayMark = () => ['delete_image', 'modify_image', 'deactivate'].some((right) => may(right));

/** Images of other projects, such as public ones, are only there to be used. */
const markable = (image) => isAdmin() || image.owner === session?.project?.id;

const chosen = () => found().filter((i) => marked.has(i.id));
const unmark = () => (marked.clear(), update());

export const visibilities = { private: 'Private', shared: 'Shareable', community: 'Community', public: 'Public' };

/** The API calls every new image `shared`, which only means that it can have members. */
export function visibilityOf(image) {
  const members = image.visibility === 'shared' ? memberCount(image) : undefined;
  return members === undefined ? (visibilities[image.visibility] ?? image.visibility) : members ? 'Shared' : 'Not shared';
}

function markedBar() {
  const images = chosen();
  const buttons = entriesFor(images, (action) => action.many === 'button', unmark).reverse();
  const more = () => entriesFor(chosen(), (action) => action.many === true, unmark);
  return html`<div class="marked" role="region" aria-label="Selected images">
    <b>${number(marked.size)} selected, ${bytes(totalSize(images))}</b>
    ${buttons.map(([label, run]) => smallButton(label, run))}
    ${more().length ? menu('More actions for the selection', more) : nothing}
    ${button('Clear selection', unmark, { look: 'link' })}
    ${marked.size === 1 ? html`<span class="mut">Hold Shift to select a range</span>` : nothing}
  </div>`;
}

function offerNote(image) {
  const id = ownerOf(image).includes(image.owner) ? nothing : html`<span class="mut">(${image.owner})</span> `;
  const answers = entriesFor(image, (action) => [ACTIONS.accept, ACTIONS.decline].includes(action));
  const text = html`Project <b dir="auto">${ownerOf(image)}</b> ${id}shares <b>${nameOf(image)}</b> with you.${image.os_hidden ? ` It is hidden, so it is used by its ID, ${image.id}.` : ''}`;
  return note(text, '', answers.map(([label, run]) => smallButton(label, run, `${label} ${nameOf(image)}, ${endOfId(image)}`)));
}

const offerNotes = () => (now.offers.length ? html`<div class="offers">${now.offers.map(offerNote)}</div>` : nothing);

// ---- the table --------------------------------------------------------------------------------

/** One tile for each replica that the image should have: filled if it is there, and hatched if its host is away. */
export function tiles(image) {
  const { id } = image;
  const own = copiesOf(id);
  const hosts = health.status?.hosts ?? [];
  if (!own || !hosts.length) {
    return nothing;
  }
  const holders = hosts.filter((h) => own[h.name]);
  const isWhole = (h) => own[h.name] === 'present' && conditionOf(image) !== 'data_lost';
  const remark = (h) => (!isWhole(h) ? ' (missing)' : h.state === 'up' ? '' : ' (down)');
  const told = [...holders.map((h) => h.name + remark(h)), ...(lacking.has(id) ? ['too few'] : [])];
  return html`<span class="tiles" role="img" aria-label=${holders.length ? `replicas on ${told.join(', ')}` : 'no replicas'} title=${told.join(', ')}
    >${holders.map((h) => html`<i class=${!isWhole(h) ? 'no' : h.state === 'up' ? 'yes' : 'away'}></i>`)}${lacking.has(id) && holders.every(isWhole) ? html`<i class="no"></i>` : nothing}</span
  >`;
}

function progress(image) {
  const task = now.tasks[image.id];
  return task?.bytes_total ? html`<progress max=${task.bytes_total} .value=${task.bytes_done ?? 0} aria-label="imported"></progress>` : nothing;
}

function sizeOf(image) {
  const task = now.tasks[image.id];
  return image.size !== null ? bytes(image.size) : task?.bytes_done ? html`<span class="mut" title="Imported so far">${bytes(task.bytes_done)}</span>` : '';
}

let lastToggled = '';

/** With Shift, all rows up to the one that was toggled last follow, also those that are not drawn. */
function toggle(id, event) {
  const ids = imagesInRows().filter(markable).map((i) => i.id);
  const other = event.shiftKey && marked.size && ids.includes(lastToggled) ? lastToggled : id;
  const ends = [ids.indexOf(id), ids.indexOf(other)];
  ids.slice(Math.min(...ends), Math.max(...ends) + 1).forEach((one) => (event.target.checked ? marked.add(one) : marked.delete(one)));
  lastToggled = id;
  update();
}

const END = 14; // letters
const END_LENGTHS = Array.from({ length: 21 }, (_, n) => n + 2).sort((a, b) => Math.abs(a - END) - Math.abs(b - END)); // the best one first
const letters = Intl.Segmenter && new Intl.Segmenter();

/** A name that is too long loses its middle, because versions and dates are at its end. */
function cutInMiddle(name) {
  if (name.length <= 2 * END) {
    return breakable(name);
  }
  const parts = letters ? Array.from(letters.segment(name), (s) => s.segment) : [...name];
  // On a phone the end may get a line of its own, but only if it can begin with a whole word.
  const afterGap = (gaps) => END_LENGTHS.find((length) => gaps.includes(parts.at(-length - 1)));
  const whole = afterGap([' ', '-', '_']) ?? afterGap(['.', '/']);
  const end = parts.slice(-(whole ?? END));
  const ems = end.reduce((sum, c) => sum + (c > '\u2e7f' ? 1.3 : /[mwMW@%]/.test(c) ? 1 : /\p{Lu}/u.test(c) ? 0.78 : 0.64), 0); // at most
  return html`<span class=${whole ? 'start words' : 'start'} .style=${`--end:${ems}em`}>${parts.slice(0, -end.length).join('')}</span><span class="end">${end.join('')}</span>`;
}

/** A box for those of the images that the user may select. */
function boxFor(images, label) {
  const own = images.filter(markable);
  const selected = marked.size && own.filter((i) => marked.has(i.id)).length;
  const markAll = (on) => (own.forEach((i) => (on ? marked.add(i.id) : marked.delete(i.id))), update());
  return mayMark() && own.length
    ? html`<input type="checkbox" aria-label=${label} .checked=${selected === own.length} .indeterminate=${selected > 0 && selected < own.length} @change=${(e) => markAll(e.target.checked)} />`
    : nothing;
}

function groupRow(group, n) {
  const { images, newest } = group;
  const name = nameOf(newest);
  const amount = count(images.length, nounOf(newest));
  const server = newest.instance_name ?? `VM ${String(newest.instance_uuid).slice(0, 8)}`;
  const badges = statesOfGroup(images);
  return html`<tr class="group" data-row=${newest.instance_uuid} aria-rowindex=${n + 2}>
    <td class="ck">${boxFor(images, `Select ${amount} of ${name}`)}</td>
    <th scope="row" title=${`${name}, VM ${newest.instance_uuid}`} @click=${onPress(() => toggleGroup(group))}><div>${button(html`<bdi>${name}</bdi>`, () => toggleGroup(group), { look: '', label: `${name}, ${amount}`, expanded: group.open })} <bdi class="mut">${server}</bdi></div
      ><small>${badges.map(([text, shape]) => (shape === 'ok' ? nothing : html`<span class=${`st phone ${shape}`}>${text}</span>`))}</small><small>${amount}, newest ${span((Date.now() - Date.parse(newest.created_at)) / 1000)} ago</small></th>
    <td class="few">${badges.map(([text, shape]) => html`<span class=${`st ${shape}`}>${text}</span>`)}</td>
    ${isAdmin() ? html`<td class="less cut" title=${projectName(newest.owner)}>${projectName(newest.owner)}</td>` : nothing}
    <td class="less">${visibilities[newest.visibility]}</td>
    <td class="less"></td>
    <td class="num few">${bytes(totalSize(images))}</td>
    ${isAdmin() ? html`<td class="less"></td>` : nothing}
    <td class="num mut few">${dayAndHour(dateOf(newest))}</td>
    <td class="act"></td>
  </tr>`;
}

/** What tells the image from the other versions of its name, or ''. Nova's snapshots and backups have their times. */
function apartFromOthers(image) {
  if (kindOf(image) !== 'images' || !(isVersion(image) || hasNamesake(image))) {
    return '';
  }
  const isRival = !image.os_hidden && !isDeleted(image) && hasNamesake(image);
  return [endOfId(image), isRival ? 'name is not unique' : versionMark(image), buildOf(image)].filter(Boolean).join(', ');
}

/** A narrow window has no column for the time, and that of deleted images has the deletion. So the time of creation also stands here. */
function beneathName(image, inGroup) {
  const created = dayAndHour(image.created_at);
  if (isDeleted(image) || inGroup) {
    return `${isDeleted(image) ? 'Created ' : ''}${created}${isShelved(image) ? ' · Shelved disk' : ''}`;
  }
  return html`${kindOf(image) === 'images' ? nothing : html`<span class="narrow">${created} · </span>`}${about(image)}`;
}

function row({ image, inGroup }, n) {
  const [word, shape] = isDeleted(image) ? [`Kept until ${day(image.purge_at)}`, 'off kept'] : stateOf(image);
  const name = nameOf(image);
  const [apart, beneath] = [apartFromOthers(image), beneathName(image, inGroup)];
  const label = inGroup ? `${name} of ${dayAndHour(image.created_at)}` : apart && hasNamesake(image) ? `${name}, ${apart}` : name;
  return html`<tr class=${`${image.id === panelId ? 'sel' : ''} ${inGroup ? 'member' : ''}`} data-row=${image.id} aria-rowindex=${n + 2}>
    <td class="ck">${mayMark() && markable(image) ? html`<input type="checkbox" aria-label=${`Select ${label}`} .checked=${marked.has(image.id)} @click=${(e) => toggle(image.id, e)} />` : nothing}</td>
    <th scope="row"><a href=${isDeleted(image) ? nothing : linkTo('images', image.id)} data-id=${image.id} title=${name} aria-label=${label} dir="auto">${cutInMiddle(name)}</a><small><span class=${`st phone ${shape}`}>${word}</span>${apart}${apart && (isDeleted(image) || about(image)) ? ' · ' : ''}${beneath}</small></th>
    <td class="few"><span class=${`st ${shape}`}>${word}</span> ${progress(image)}</td>
    ${isAdmin() ? html`<td class="less cut" title=${projectName(image.owner)}>${projectName(image.owner)}</td>` : nothing}
    <td class="less">${visibilityOf(image)}</td>
    <td class="mono less">${image.disk_format ?? ''}</td>
    <td class="num few">${sizeOf(image)}</td>
    ${isAdmin() ? html`<td class="less">${tiles(image)}</td>` : nothing}
    <td class="num mut few">${dayAndHour(dateOf(image))}</td>
    <td class="act">${entriesFor(image).length ? menu(`Actions for ${label}`, () => entriesFor(image)) : nothing}</td>
  </tr>`;
}

function heading(key, text, cls = '') {
  const on = order.key === key;
  const down = on ? !order.down : !['name', 'owner'].includes(key);
  const sort = () => navigate({ sort: key === 'created_at' ? '' : key, order: down ? '' : 'up' });
  return html`<th class=${cls} aria-sort=${on ? (order.down ? 'descending' : 'ascending') : nothing}>${button(`${text}${on ? (order.down ? ' ↓' : ' ↑') : ''}`, sort, { look: '' })}</th>`;
}

/** Arrows go from image to image. */
function arrows(event) {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step && event.target.matches('th a, .group button, .ck input')) {
    const all = [...list_.querySelectorAll('tbody tr')];
    const next = all[all.indexOf(event.target.closest('tr')) + step];
    next?.querySelector(event.target.matches('input') ? '.ck input, th a, th button' : 'th a, th button')?.focus();
    event.preventDefault();
  }
}

const head = () =>
  html`<tr>
    <td class="ck">${boxFor(found(), 'Select all')}</td>
    ${heading('name', 'Name')}${heading('status', 'Status', 'c4 few')}${isAdmin() ? heading('owner', 'Owner', 'c3 less') : nothing}${heading('visibility', 'Visibility', 'c2 less')}${heading('disk_format', 'Format', 'c1 less')}${heading('size', 'Size', 'c2 num few')}
    ${isAdmin() ? html`<th class="less" .style=${`width:${Math.max(80, (health.status?.hosts.length ?? 3) * 15 + 24)}px`}>Replicas</th>` : nothing}${heading('created_at', showsDeleted() ? 'Deleted' : 'Created', 'c5 num few')}<td class="act"></td>
  </tr>`;

// The table is one element for the life of the page. It has only the rows near the window, in blocks that stay in
// their place, so that the focus does too; gaps have the height of the others.
const list_ = Object.assign(document.createElement('table'), { className: 'list' });
const thead = list_.createTHead();
const gaps = [0, 1].map(() => Object.assign(list_.createTBody(), { ariaHidden: 'true', className: 'gap' }));
const blocks = new Map(); // number -> tbody
gaps.forEach((gap) => gap.insertRow().insertCell());
list_.addEventListener('keydown', arrows);

function rows(list, from, to) {
  blocks.forEach((body, n) => (n < from || n >= to) && (body.remove(), blocks.delete(n)));
  let after = gaps[1];
  for (let n = to - 1; n >= from; n--) {
    if (!blocks.has(n)) {
      blocks.set(n, document.createElement('tbody'));
      after.before(blocks.get(n));
    }
    after = blocks.get(n);
    render(now.list ? list.slice(n * BLOCK, (n + 1) * BLOCK).map((one, k) => (one.group ? groupRow(one.group, n * BLOCK + k) : row(one, n * BLOCK + k))) : bones(8, ['w1', 'w3', 'w2', 'w2', 'w1', 'w2', 'w2', ...(isAdmin() ? ['w2', 'w2'] : []), 'w1']), after);
  }
}

function table(list) {
  const end = Math.max(1, Math.ceil(list.length / BLOCK));
  const from = Math.min(Math.max(0, inWindow[0] - 1), end - 1);
  const to = Math.min(end, inWindow[1] + 2);
  rows(list, from, to);
  [from, end - to].forEach((left, k) => {
    gaps[k].hidden = !left;
    gaps[k].rows[0].cells[0].style.height = `${left * BLOCK * rowHeight}px`;
  });
  list_.ariaRowCount = String(list.length + 1);
  render(head(), thead);
  return list_;
}

// ---- the screen -------------------------------------------------------------------------------

/** An image needs both: a record, and its data. */
const mayAdd = () => may('add_image') && may('upload_image');

const buttons = () =>
  mayAdd()
    ? html`${button('Import with CLI', () => openCli(true))}
        ${button('Import from URL', () => add('openUrl'), { disabled: frozen() })}
        ${button('Upload image', () => add('openUpload'), { look: 'btn pri', disabled: frozen() })}`
    : button('Log in with CLI', () => openCli(false));

const emptyForReaders = () => html`<section class="card none">
  <h2>No images yet</h2>
  <p>Images appear here when members of this project add them, or when other projects offer theirs.</p>
</section>`;

const empty = () => html`<section class="card none">
  <h2>No images yet</h2>
  <p>Virtual machines start from images. There are three ways to bring one here.</p>
  <div class="ways">
    <div><h2>Upload</h2><p>A file on this computer, sent by the browser.</p>${button('Upload image', () => add('openUpload'), { look: 'btn pri', disabled: frozen() })}</div>
    <div><h2>Import from URL</h2><p>The library downloads it by itself, say from a distribution's site.</p>${button('Import from URL', () => add('openUrl'), { disabled: frozen() })}</div>
    <div><h2>Import with CLI</h2><p>From a server or a script, with commands that are ready to copy.</p>${button('Import with CLI', () => openCli(true))}</div>
  </div>
</section>`;

const pointer = ([list, n]) => button(`Show ${count(n, 'match', 'matches')} in “${lists[list].replace(' images', '')}”`, () => navigate({ ...NO_FILTER, q: filter.q, list }), { look: 'btn pri' });

const nothingFound = () => html`<section class="card none">
  <h2>No image matches</h2>
  <p>${[filter.q && `“${filter.q}”`, filter.kind && kinds[filter.kind], visibilities[filter.visibility], states[filter.status]?.[0], filter.owner && projectName(filter.owner), ages[filter.age] && `${ages[filter.age]} old`].filter(Boolean).join(', ')}: none of ${count(now.list.length, 'image')}.</p>
  <div class="do">${button('Clear filters', clear)}
    ${filter.q.trim() ? foundElsewhere().map(pointer) : nothing}</div>
</section>`;

const choice = (key, label, words) => html`<select aria-label=${label} .value=${filter[key]} @change=${(e) => navigate({ [key]: e.target.value })}>
  <option value="">${`Any ${key}`}</option>
  ${options(Object.entries(words), filter[key])}
</select>`;

const hasTab = (list) =>
  list === filter.list || ({ deleted: now.deleteDelay || now.hasDeleted, declined: now.declined.length }[list] ?? true);

/** Each list opens without filters, because a status or an age means something else among the deleted images. */
const listTabs = () => html`<div class="tabs" role="group" aria-label="List">
  ${Object.entries(lists)
    .filter(([list]) => hasTab(list))
    .map(([list, name]) => button(name.replace(' images', ''), () => navigate({ ...NO_FILTER, list }), { look: '', label: name, pressed: filter.list === list }))}
</div>`;

const explainList = () =>
  ({
    hidden: 'A hidden image is left out of lists. It can still be used, and counts toward the quota.',
    declined: 'Images that other projects have offered stay here if you decline them. You can still accept them.',
    community: 'Every project can use a community image, but only its owner has it in the main list.',
    deleted: `${now.deleteDelay ? `A deleted image is kept for ${span(now.deleteDelay)}. ` : ''}Undeleting brings it back with its ID, properties and members, but without its links.`,
  })[filter.list];

const noneInList = () => html`<section class="card none">
  <h2>${`No ${lists[filter.list].toLowerCase()}`}</h2>
  <p>${explainList()}</p>
</section>`;

function narrowing() {
  const numbers = sums();
  return html`<label class="find"
      ><svg viewBox="0 0 16 16" width="13" height="13" aria-hidden="true" fill="none" stroke="currentColor" stroke-width="1.6"><circle cx="6.5" cy="6.5" r="4.5" /><path d="m10 10 4 4" /></svg
      ><input id="find" type="search" placeholder="Name, ID, tag or OS" aria-label="Search images" .value=${filter.q} @input=${searchFor} /><kbd>/</kbd></label
    >
    <div class="seg" role="group" aria-label="Kind">
      ${Object.entries(kinds).map(([k, word]) => button(`${word} ${now.list ? number(numbers[k || 'all']) : ''}`, () => navigate({ kind: k }), { look: '', pressed: filter.kind === k }))}
    </div>
    ${choice('visibility', 'Visibility', visibilities)}${showsDeleted() ? nothing : choice('status', 'Status', Object.fromEntries(Object.entries(states).map(([k, v]) => [k, v[0]])))}
    ${choice('age', 'Age', ages)}
    ${isAdmin() ? choice('owner', 'Owner', Object.fromEntries([...numbers.owners, filter.owner].filter(Boolean).map((id) => [id, projectName(id)]).sort((a, b) => (a[1] < b[1] ? -1 : 1)))) : nothing}`;
}

const filters = () => html`<div class="flt">${narrowing()}${filtered() ? button('Clear filters', clear, { look: 'link' }) : nothing}</div>`;

function body() {
  const list = found();
  const none = now.list?.length === 0 && !now.error && !filtered();
  const instead = () => (!none ? nothingFound() : filter.list ? noneInList() : mayAdd() ? empty() : emptyForReaders());
  return html`${listTabs()}${none ? nothing : filters()}${marked.size ? markedBar() : nothing}${now.list && !list.length ? instead() : table(listRows())}
    <div class="foot">
      <span role="status">${now.list && !none ? `${filtered() ? `${number(list.length)} of ` : ''}${count(now.list.length, 'image')}${now.reading ? ', and more are being read' : now.more ? ', the newest ones' : ''}` : ''}</span>
      ${now.more && filter.q.trim() ? button('Look among the others for exactly this name or ID', () => searchAll(filter.q.trim()), { look: 'link' }) : nothing}
    </div>`;
}

/** The focus goes to the panel, and back to the image's name when it closes. */
function focusOn(id) {
  const link = panelId;
  if (id) {
    setTimeout(() => document.querySelector('.panel')?.focus());
  } else if (document.querySelector('.panel')?.contains(document.activeElement)) {
    setTimeout(() => list_.querySelector(`[data-id="${CSS.escape(link)}"]`)?.focus());
  }
}

function side(id) {
  if (id !== panelId) {
    focusOn(id);
  }
  panelId = id;
  if (id && !panel) {
    import('./image.js').then((m) => ((panel = m), update(), focusOn(id)));
  }
  return panel && id ? panel.view() : nothing;
}

function summary() {
  const { all, mine, bytes: sum } = sums();
  const own = mine < all && session.project ? `; ${number(mine)} in project ${session.project.name}` : '';
  return `${now.more || now.reading ? 'More than ' : ''}${count(all, `${filter.list} image`.trim())}, ${bytes(sum)}${own}`;
}

function quotaLine() {
  const { limits, usage } = now.quota ?? {};
  const [room, most] = [limits?.image_size_total * 2 ** 20, limits?.image_count_total];
  const meter = (used, limit, text) =>
    html`<span><progress class="disk" max=${limit || 1} .value=${used} aria-hidden="true"></progress>${text}</span>`;
  const parts = [
    usage && room >= 0 && meter(usage.size_bytes, room, of(usage.size_bytes, room)),
    usage && most >= 0 && meter(usage.images, most, `${number(usage.images)} of ${count(most, 'image')}`),
  ].filter(Boolean);
  return parts.length ? html`<p class="quota">Quota ${parts}</p>` : nothing;
}

export function view(id) {
  return html`<div class="hd"><h1>Images</h1>
      <span class="mut">${now.list ? summary() : ''}</span><span class="sp"></span>
      ${buttons()}</div>
    ${now.error?.status || (now.error && !now.list) ? problem(now.error, refresh) : nothing}
    ${mayAdd() ? nothing : html`<div class="note"><p>On this project you may see images, ${may('download_image') ? 'and download them, ' : ''}but not add any. To upload and change them, ask an administrator for the role “member”.</p></div>`}
    ${now.moreFaults ? html`<div class="note er"><p>More images cannot be downloaded than the hosts can name. Some that are shown as ready may be among them.</p></div>` : nothing}
    ${quotaLine()}${offerNotes()}${uploads()}${body()}${side(id)}`;
}

// A file that misses the dialog must not replace the page, as browsers would do it.
addEventListener('dragover', (event) => event.preventDefault());
addEventListener('drop', (event) => {
  event.preventDefault();
  if (session && mayAdd() && !frozen() && event.dataTransfer?.files[0] && !document.querySelector('dialog')) {
    add('openUpload', [...event.dataTransfer.files]);
  }
});

export function key(event) {
  if (event.key === '/') {
    event.preventDefault();
    document.getElementById('find')?.focus();
  } else if (event.key === 'u' && mayAdd() && !frozen()) {
    event.preventDefault();
    add('openUpload');
  } else if (event.key === 'Escape' && panelId) {
    location.hash = linkTo('images');
  }
}
