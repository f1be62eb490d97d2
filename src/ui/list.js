// The images that this page knows: read a page at a time, then only what changed; searched and sorted here.
import { call, isAdmin, lastTask, projectName, readDirectory, readPlaces, session } from './api.js';
import { count, say, update } from './ui.js';

const FIRST = 200; // the first page, which is shown at once
const PAGE = 1000;
const LATELY = 20; // events, which tell what was deleted while the first page was on its way
const MOST = 20000; // beyond that, the service looks for names and ids
const WHOLE = 60000; // ms after which all is read again, for each 2,000 images
const DAY_MS = 86400000;
const SOON = 20000; // ms after which it is, when so much happened that deletions were not heard of

/** list: null before the first data; owners: names of projects that share images with this one; more: there are more than are held here; reading: the rest of the list is on its way. */
export const now = { list: null, more: false, reading: false, error: null, shared: [], owners: new Map(), tasks: {}, usage: null, deleteDelay: 0, hasDeleted: false, sharesBlocks: false, moreFaults: false };
export const marked = new Set();

let dueAt = 0; // when all is to be read again
let event = null; // the newest event that was heard of; null: this host tells none
let version = 0; // of the list
let faults = new Map(); // an image's ID -> what is wrong with it although its record does not say so

/** The Image API has three lists. The page holds one of them at a time, or the deleted images. */
const LISTS = { '': '', hidden: '&visibility=all&os_hidden=true', community: '&visibility=community' };
const listPath = () => `/v2/images?limit=${FIRST}${LISTS[filter.list]}`;

/** The status, with the cases that it hides: an import or an upload has failed, the data is lost or out of reach, or no guest can boot it. */
export function conditionOf(image) {
  if (image.status === 'queued' && image.os_glance_failed_import) {
    return 'killed';
  }
  if (image.status === 'queued' && faults.get(image.id) === 'upload_failed') return 'upload_failed';
  if (['data_lost', 'unavailable'].includes(faults.get(image.id))) return faults.get(image.id);
  if (image.status !== 'active') return image.status;
  if (image.tessera_data_is) return 'mislabelled';
  if (image.tessera_missing_bytes > 0) return 'truncated';
  return image.tessera_unbootable ? 'unbootable' : 'active';
}

/** The IDs of the images that have this fault, in any list. */
export const withFault = (fault) => [...faults.keys()].filter((id) => faults.get(id) === fault);

/** Why a guest will probably not start from the image's data, in a few words; or nothing. */
export function flawOf(image) {
  if (image.tessera_missing_bytes > 0) return 'Its end is missing';
  if (image.tessera_data_is) return `Not a raw disk: the data is ${image.tessera_data_is}`;
  return image.tessera_unbootable && `May not boot: ${image.tessera_unbootable}`;
}

/** Nova marks what it has made of a server. */
export const kindOf = (image) => (image.image_type === 'snapshot' ? 'snapshots' : image.image_type === 'backup' ? 'backups' : 'images');
/** Nova keeps the only disk of a shelved server as a snapshot, which differs from others by its name alone. */
export const isShelved = (image) => kindOf(image) === 'snapshots' && !!image.name?.endsWith('-shelved');
/** The snapshot of a server on volumes has no data, and only points to snapshots in Cinder. Nova does not mark it, so its kind is that of a template. */
export const isVolumeSnapshot = (image) => kindOf(image) === 'images' && !!image.block_device_mapping && !image.size;
export const nounOf = (image) => (isVolumeSnapshot(image) ? 'volume-backed snapshot' : { images: 'image', snapshots: 'snapshot', backups: 'backup' }[kindOf(image)]);
export const isDeleted = (image) => image.status === 'deleted';
/** An image's age counts from this. */
export const dateOf = (image) => (isDeleted(image) ? image.deleted_at : image.created_at);
export const totalSize = (images) => images.reduce((sum, i) => sum + (i.size ?? 0), 0);
/**
 * What an image is called on the page: its id if the name has nothing to see. Marks that turn the order of letters
 * around are shown as such, because one name could look like another.
 */
export const nameOf = (image) => (/[\p{L}\p{N}\p{P}\p{S}]/u.test(image.name ?? '') ? image.name.replace(/[\u202a-\u202e\u2066-\u2069]/g, '\ufffd') : image.id);
export const find = (id) => now.list?.find((i) => i.id === id) ?? now.shared.find((i) => i.id === id);

/** The name of the image's owner if the user may know it, and otherwise its ID. */
export const ownerOf = (image) => (projectName(image.owner) === image.owner && now.owners.get(image.owner)) || projectName(image.owner);

let arrive = () => {};
/** Resolves with the first images. */
export const arrived = new Promise((resolve) => (arrive = () => resolve(null)));

function setList(list) {
  now.list = list;
  arrive();
  version++;
  if (marked.size) {
    const there = new Set(found().map((i) => i.id)); // only rows of the table are selected
    marked.forEach((id) => there.has(id) || marked.delete(id));
  }
}

/** What was deleted here leaves the list at once. */
export function forget(ids) {
  const gone = new Set(ids);
  setList((now.list ?? []).filter((i) => !gone.has(i.id)));
  update();
}

// ---- reading ----------------------------------------------------------------------------------

/** What is being read is no longer wanted, because the user has chosen another list. */
class Outdated extends Error {}

let choices = 0; // how often another list was chosen

/** Waits for a reply that belongs to the present list. */
async function current(reply) {
  const before = choices;
  const value = await reply;
  if (before !== choices) {
    throw new Outdated();
  }
  return value;
}

async function pages(path, each = (_) => {}) {
  const found = [];
  while (path && found.length < MOST) {
    const page = await current(call('GET', path));
    found.push(...page.images);
    path = page.next?.replace(`limit=${FIRST}`, `limit=${PAGE}`);
    each(found);
    setTimeout(() => page.images.forEach(textOf)); // so that the first key of a search is answered at once
  }
  return { found, more: !!path };
}

function deletedIn(heard) {
  const gone = new Set();
  for (const e of [...(heard?.events ?? [])].sort((a, b) => a.id - b.id)) {
    if (e.kind === 'image.deleted') {
      gone.add(e.object?.id);
    } else if (e.kind === 'image.undeleted') {
      gone.delete(e.object?.id);
    }
  }
  return gone;
}

async function readAll() {
  const hearing = call('GET', `/v1/events?about=images&limit=${LATELY}`).catch(() => null);
  const first = !now.list;
  now.reading = first;
  try {
    const { found, more } = await pages(listPath(), (some) => first && (setList([...some]), update()));
    const heard = await current(hearing);
    const gone = deletedIn(heard);
    setList(found.filter((i) => !gone.has(i.id)));
    event = heard && (heard.events[0]?.id ?? 0);
    now.more = more;
  } finally {
    now.reading = false;
  }
  dueAt = Date.now() + WHOLE * Math.max(1, now.list.length / 2000);
}

/** The deleted images that can still be undeleted. */
async function readKept() {
  const kept = [];
  for (let path = '/v1/deleted-images'; path; ) {
    const page = await current(call('GET', path));
    kept.push(...page.deleted_images.map(({ image, deleted_at, purge_at }) => ({ ...image, status: 'deleted', deleted_at, purge_at })));
    path = page.next;
  }
  setList(kept);
}

async function readDeleted() {
  const heard = event === null ? null : await call('GET', `/v1/events?about=images&after=${event}&limit=1000`);
  event = heard?.next ?? event;
  if (heard?.events.some((e) => e.kind === 'image.more')) {
    dueAt = Math.min(dueAt, Date.now() + SOON);
  }
  return deletedIn(heard);
}

/** What changed since the newest change that is known here. */
async function readChanges() {
  const gone = await current(readDeleted());
  const newest = now.list.reduce((a, i) => (i.updated_at > a ? i.updated_at : a), '');
  const { found } = await pages(`${listPath()}&updated_at=gte:${newest}`);
  const known = new Map(now.list.map((i) => [i.id, i]));
  if (gone.size || found.some((i) => JSON.stringify(known.get(i.id)) !== JSON.stringify(i))) { // the time has whole seconds, so it may be the same
    const fresh = found.filter((i) => !gone.has(i.id));
    found.forEach((i) => gone.add(i.id));
    setList([...fresh, ...now.list.filter((i) => !gone.has(i.id))]);
  }
}

/** Without an answer, what was said before stays. Hosts of an earlier version lack the call. */
export async function readFaults() {
  const reply = await call('GET', '/v1/image-faults', { quiet: true }).catch(() => null);
  if (!reply) {
    return;
  }
  const told = new Map([...(reply.unavailable ?? []).map((id) => [id, 'unavailable']), ...reply.images.map(({ id, fault }) => [id, fault])]);
  now.moreFaults = reply.more_lost || reply.more_unavailable;
  if (told.size !== faults.size || [...told].some(([id, fault]) => faults.get(id) !== fault)) {
    faults = told;
    if (now.list) {
      setList(now.list); // filters and the order may depend on them
    }
  }
  update();
}

async function readTasks() {
  const busy = (now.list ?? []).filter((i) => i.status === 'importing').slice(0, 8);
  const tasks = await Promise.all(busy.map((i) => lastTask(i.id)));
  now.tasks = Object.fromEntries(busy.map((image, n) => [image.id, tasks[n]]));
}

/** What other projects offer to this one. Administrators get all images from this request, whether offered or not, and see them anyway. */
async function readShared() {
  const offered = isAdmin() ? [] : (await call('GET', '/v2/images?visibility=shared&member_status=pending')).images;
  const foreign = offered.filter((i) => i.owner !== session?.project?.id);
  await Promise.allSettled([...new Map(foreign.filter((i) => !now.owners.has(i.owner)).map((i) => [i.owner, i])).values()].map(readAbout));
  return foreign;
}

/** What the image's record does not say: the name of a project that shares it, and why its import has failed. */
export async function readAbout(image) {
  const reply = await call('GET', `/v1/images/${image.id}/about`, { quiet: true });
  if (image.visibility === 'shared') {
    now.owners.set(image.owner, reply.owner_name);
  }
  return reply;
}

export const readDelay = () => call('GET', '/v1/deleted-images?limit=1', { quiet: true }).then((page) => Object.assign(now, { deleteDelay: page.delete_delay, sharesBlocks: page.snapshots_share_blocks, hasDeleted: page.deleted_images.length > 0 }));

/** The quota, the owners' names, and whether images can be undeleted. The list works without them, so a failure keeps what was read before. */
const readContext = () => Promise.allSettled([readDirectory(), readDelay(), session?.project && call('GET', '/v2/info/usage').then((reply) => (now.usage = reply.usage))]);

let turn = null;

/** Reads what is new; two calls at a time are one after the other. */
export async function refresh() {
  await turn;
  turn = (async () => {
    try {
      await (filter.list === 'deleted' ? readKept() : !now.list || now.list.length <= FIRST || Date.now() > dueAt ? readAll() : readChanges());
      now.error = null;
      update();
      await readFaults();
      now.shared = await readShared();
      await readContext();
      await readTasks();
      await readPlaces();
    } catch (error) {
      now.error = error instanceof Outdated ? null : error;
    }
    update();
  })();
  return turn;
}

/** Looks for an exact name or an id among those that are not held here. */
export async function searchAll(text) {
  const byId = await call('GET', `/v2/images/${encodeURIComponent(text)}`).catch(() => null);
  const { images } = await call('GET', `${listPath()}&name=eq:${encodeURIComponent(text)}`);
  const fresh = [byId, ...images].filter((i) => i && !find(i.id));
  setList([...(now.list ?? []), ...fresh]);
  say(fresh.length ? `${count(fresh.length, 'image')} found` : `No other image has exactly this name or ID: ${text}`);
  update();
}

// ---- searching --------------------------------------------------------------------------------

/** age: in days, at least. */
export const NO_FILTER = { text: '', kind: 'all', visibility: '', status: '', owner: '', age: '' };
export const filter = { list: '', ...NO_FILTER };
export const order = { key: 'created_at', down: true };
export const filtered = () => Object.entries(NO_FILTER).some(([key, none]) => filter[key] !== none);

/** Changes what is shown. That ends the selection, so that no action meets an image that the user does not see. */
export function setFilter(changes) {
  const other = (changes.list ?? filter.list) !== filter.list;
  Object.assign(filter, changes);
  marked.clear();
  if (other) {
    Object.assign(now, { list: null, more: false });
    choices++;
    version++;
    refresh();
  }
  update();
}

const system = (i) => [i.os_distro, i.os_version].filter((x) => typeof x === 'string').join(' ');

/** A few words on an image, beneath its name. */
export function about(image) {
  if (kindOf(image) !== 'images') {
    const kind = isShelved(image) ? 'Shelved disk' : kindOf(image) === 'backups' ? 'Backup' : 'Snapshot';
    return image.instance_name || image.instance_uuid ? `${kind} of ${image.instance_name ?? `VM ${image.instance_uuid}`}` : kind;
  }
  if (isVolumeSnapshot(image)) {
    return 'Snapshot of a server on volumes';
  }
  return flawOf(image) || image.description || system(image) || (image.disk_format === 'iso' ? 'Installer' : '');
}

const UUID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;

const texts = new WeakMap(); // what is searched of an image: its words, and apart from them its IDs
function textOf(image) {
  let text = texts.get(image);
  if (text === undefined) {
    const server = kindOf(image) === 'images' ? [] : [image.instance_uuid];
    const whole = [image.id, image.name, ...image.tags, ...server, about(image), system(image)].filter(Boolean).join('\n').toLowerCase();
    text = { whole, words: whole.replace(UUID, '\n'), ids: whole.match(UUID) ?? [] };
    texts.set(image, text);
  }
  return text;
}

/** Names such as "db" or "db01" occur by chance inside IDs. So a word must be long to match there, or be an ID's start or end. */
function hasWord(image, word) {
  const { whole, words, ids } = textOf(image);
  return (word.length >= 8 ? whole : words).includes(word) || (word.length >= 6 && ids.some((id) => id.startsWith(word) || id.endsWith(word)));
}

/** Keeps the last answer of f while the list and `key()` stay the same: the page is drawn often. */
function cached(key, f) {
  let last = '';
  let value;
  return () => {
    const is = `${version} ${key()}`;
    if (is !== last) {
      value = f(now.list ?? []);
      last = is;
    }
    return value;
  };
}

const sorted = cached(
  () => JSON.stringify(order),
  (list) => {
    const { key, down } = order;
    const value = { name: (i) => (i.name ?? '').toLowerCase(), owner: (i) => projectName(i.owner), status: conditionOf, created_at: dateOf }[key] ?? ((i) => i[key] ?? '');
    return list
      .map((i) => [value(i), i])
      .sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0) * (down ? -1 : 1))
      .map(([, i]) => i);
  },
);

/** The images that fit the filters, in order. */
export const found = cached(
  () => JSON.stringify([filter, order]),
  () => {
    const words = filter.text.toLowerCase().split(/\s+/).filter(Boolean);
    return sorted().filter(
      (i) =>
        (filter.kind === 'all' || kindOf(i) === filter.kind) &&
        (!filter.age || Date.now() - Date.parse(dateOf(i)) > Number(filter.age) * DAY_MS) &&
        (!filter.visibility || i.visibility === filter.visibility) &&
        (!filter.status || conditionOf(i) === filter.status) &&
        (!filter.owner || i.owner === filter.owner) &&
        words.every((w) => hasWord(i, w)),
    );
  },
);

/** How many there are of each kind, how many the own project has, and who owns any. */
export const sums = cached(
  () => session?.project?.id,
  (list) => {
    const mine = list.filter((i) => i.owner === session?.project?.id);
    const ofKind = { images: 0, snapshots: 0, backups: 0 };
    list.forEach((i) => ofKind[kindOf(i)]++);
    return { all: list.length, ...ofKind, mine: mine.length, owners: [...new Set(list.map((i) => i.owner))].filter(Boolean), bytes: totalSize(list) };
  },
);
