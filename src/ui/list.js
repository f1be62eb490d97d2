// The images that this page knows. It has one copy of each, which the list, the offers and the panel share.
import { call, lastTask, readList } from './api.js';
import { learnSharer, projectName, readDirectory } from './directory.js';
import { inPageWords } from './failure.js';
import { versionMark, newestFirst } from './history.js';
import { expireRights, may } from './rights.js';
import { onForget, session } from './session.js';
import { readPlaces } from './status.js';
import { notify, say, update } from './ui.js';
import { count } from './words.js';
import { each, inParts, optional } from './work.js';

const FIRST = 200; // the first page, which is shown at once
const PAGE = 1000;
const SHORT = 2000; // up to so many images, each refresh reads the whole list
const LATELY = 20; // events, which tell what was deleted while the first page was on its way
const MOST = 20000; // beyond that, the service looks for names and ids
const WHOLE_AFTER = 60000; // ms after which a longer list is read again, for each 2,000 images
const SOON = 20000; // ms after which it is, when so much happened that deletions were not heard of
const IDS_AT_ONCE = 100; // in one request

const unread = () => ({
  which: '', // of LISTS, or 'deleted' or 'declined'
  list: null, // until the first data
  more: false, // there are more than are held here
  reading: false, // the rest of the list is on its way
  error: null,
  offers: [], // what other projects share with this one, which has not answered
  declined: [],
  opened: { id: '', error: null, members: [], about: null, versions: [] }, // the image of the panel
  tasks: {},
  quota: null,
  deleteDelay: 0,
  hasDeleted: false,
  sharesBlocks: false,
  moreFaults: false,
  copies: true, // the hosts can copy an image, as far as is known
});
export const now = unread();

const records = new Map(); // by ID
let held = { list: null, offers: [], declined: [] }; // the IDs of the lists in `now`
let dueAt = 0; // when a long list is to be read again
let lastEvent = null; // the newest event that was heard of; null: the user may read none
let faults = new Map(); // an image's ID -> what is wrong with it although its record does not say so
let choices = 0; // how often another list was chosen

/** It changes when anything does on which filters or the order depend. */
export let listVersion = 0;

onForget(() => {
  Object.assign(now, unread());
  [held, faults] = [{ list: null, offers: [], declined: [] }, new Map()];
  records.clear();
  choices++;
  listVersion++;
});

/** The Image API has three lists. The page holds one of them at a time, or the deleted or the declined images. */
export const LISTS = { '': '', hidden: 'visibility=all&os_hidden=true', community: 'visibility=community' };

/** The status, with the cases that it hides: a failed import or upload, unreadable data, or a disk that won't boot. */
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

/** What the hosts can unpack, as they name it. An import without “Unpack” stores such data as it is. */
const UNPACKABLE = /^(packed with (gzip|xz|zstd|bzip2)|an OVA|a (tar|zip) archive)$/;

/** Why a guest will probably not start from the image's data, in a few words; or nothing. */
export function flawOf(image) {
  if (image.tessera_missing_bytes > 0) return 'Its end is missing';
  const advice = UNPACKABLE.test(image.tessera_data_is) ? '. Add it again with “Unpack”' : '';
  if (image.tessera_data_is) return `Not a raw disk: the data is ${image.tessera_data_is}${advice}`;
  return image.tessera_unbootable && `May not boot: ${inPageWords(`${image.tessera_unbootable}`)}`;
}

/** Nova marks what it has made of a server. */
export const kindOf = (image) =>
  image.image_type === 'snapshot' ? 'snapshots' : image.image_type === 'backup' ? 'backups' : 'images';
/** Nova keeps the only disk of a shelved server as a snapshot, which differs from others by its name alone. */
export const isShelved = (image) => kindOf(image) === 'snapshots' && !!image.name?.endsWith('-shelved');
/**
 * The snapshot of a server on volumes has no data, and only points to snapshots in Cinder. Nova does not mark it, so
 * its kind is that of a template.
 */
export const isVolumeSnapshot = (image) => kindOf(image) === 'images' && !!image.block_device_mapping && !image.size;
export const nounOf = (image) =>
  isVolumeSnapshot(image)
    ? 'volume-backed snapshot'
    : { images: 'image', snapshots: 'snapshot', backups: 'backup' }[kindOf(image)];
export const isDeleted = (image) => image.status === 'deleted';
/** An image's age counts from this. */
export const dateOf = (image) => (isDeleted(image) ? image.deleted_at : image.created_at);
export const totalSize = (images) => images.reduce((sum, i) => sum + (i.size ?? 0), 0);
/**
 * What an image is called on the page: its id if the name has nothing to see. Marks that turn the order of letters
 * around are shown as such, because one name could look like another.
 */
export const nameOf = (image) =>
  /[\p{L}\p{N}\p{P}\p{S}]/u.test(image.name ?? '')
    ? image.name.replace(/[\u202a-\u202e\u2066-\u2069]/g, '\ufffd')
    : image.id;
export const find = (id) => records.get(id);
export const ownerOf = (image) => projectName(image.owner);
export const hasData = (image) => ['active', 'deactivated'].includes(image.status);

let arrive = () => {};
/** Resolves with the first images. */
export const arrived = new Promise((resolve) => (arrive = resolve));

/** Takes these records, and returns their IDs. One that has not changed stays the same object. */
function takeRecords(images) {
  const isNew = (image) => JSON.stringify(records.get(image.id)) !== JSON.stringify(image);
  images.filter(isNew).forEach((image) => records.set(image.id, image));
  return images.map((image) => image.id);
}

/** Changes which IDs the lists have, and drops the records that nothing shows. */
function publish(changes = {}) {
  const before = now.list;
  Object.assign(held, changes);
  Object.entries(held).forEach(([name, ids]) => (now[name] = ids?.map(find) ?? null));
  const shown = new Set([...Object.values(held).flat(), now.opened.id]);
  records.forEach((image, id) => shown.has(id) || records.delete(id));
  if (before?.length !== now.list?.length || now.list?.some((image, n) => image !== before[n])) {
    listVersion++;
  }
  if (now.list) {
    arrive();
  }
  update();
}

/** What the API has confirmed as gone leaves the list at once. */
export function forget(ids) {
  const gone = new Set(ids);
  publish({ list: held.list?.filter((id) => !gone.has(id)) ?? null });
}

// ---- reading ----------------------------------------------------------------------------------

/** What is being read is no longer wanted, because the user has chosen another list. */
class Outdated extends Error {}

/** Waits for a reply that belongs to the present list. */
async function current(reply) {
  const before = choices;
  const value = await reply;
  if (before !== choices) {
    throw new Outdated();
  }
  return value;
}

/** {items, more} for a query of the Image API. */
export function readImages(query, { first = PAGE, most = MOST, onPage } = {}) {
  const before = choices;
  const nextOf = (page) => page.next.replace(`limit=${first}`, `limit=${PAGE}`);
  const check = (items) => {
    if (before !== choices) {
      throw new Outdated();
    }
    onPage?.(items);
  };
  return readList(`/v2/images?limit=${first}${query && `&${query}`}`, 'images', { most, nextOf, onPage: check });
}

const inList = (query) => [LISTS[now.which], query].filter(Boolean).join('&');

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
  const hearing = optional(call('GET', `/v1/events?about=images&limit=${LATELY}`));
  const early = { first: FIRST, onPage: (some) => publish({ list: takeRecords(some) }) };
  now.reading = !now.list;
  try {
    const { items, more } = await readImages(inList(), now.list ? {} : early);
    const heardOf = await current(hearing);
    const gone = items.length > FIRST ? deletedIn(heardOf) : new Set();
    publish({ list: takeRecords(items.filter((i) => !gone.has(i.id))) });
    lastEvent = heardOf && (heardOf.events[0]?.id ?? 0);
    now.more = more;
  } finally {
    now.reading = false;
  }
  dueAt = Date.now() + WHOLE_AFTER * Math.max(1, now.list.length / SHORT);
}

/** The deleted images that can still be undeleted. */
async function readKept() {
  const { items } = await current(readList('/v1/deleted-images', 'deleted_images'));
  const kept = items.map(({ image, deleted_at, purge_at }) => ({ ...image, status: 'deleted', deleted_at, purge_at }));
  publish({ list: takeRecords(kept) });
}

async function readDeleted() {
  const heardOf = lastEvent !== null && (await call('GET', `/v1/events?about=images&after=${lastEvent}&limit=1000`));
  lastEvent = heardOf?.next ?? lastEvent;
  if (heardOf?.events?.some((e) => e.kind === 'image.more')) {
    dueAt = Math.min(dueAt, Date.now() + SOON);
  }
  return deletedIn(heardOf);
}

/**
 * For a long list: what changed since the newest change that is known here. A time cannot show that an image has
 * left the list, or that its members have changed. So the list is also asked for the images with these IDs.
 */
async function readChanges(ids) {
  const gone = await current(readDeleted());
  const newest = now.list.reduce((a, i) => (i.updated_at > a ? i.updated_at : a), '');
  const named = inParts(ids, IDS_AT_ONCE).map((some) => `id=in:${some}`);
  const replies = await each([`updated_at=gte:${newest}`, ...named], (query) => readImages(inList(query)));
  const fresh = takeRecords(replies.flatMap(({ items }) => items).filter((i) => !gone.has(i.id)));
  const there = new Set(fresh);
  ids.filter((id) => !there.has(id)).forEach((id) => gone.add(id));
  publish({ list: [...new Set([...held.list.filter((id) => !gone.has(id)), ...fresh])] });
}

/**
 * What other projects share with this one, by its answer. A hidden image is an offer too, unless it is only one of
 * the versions behind a name that is offered.
 */
async function readOffered(answer) {
  const read = async (query) => (await readImages(`visibility=offered&member_status=${query}`)).items;
  const [listed, hidden] = await Promise.all([answer, `${answer}&os_hidden=true`].map(read));
  const unmarked = hidden.filter((image) => !versionMark(image));
  const names = unmarked.length ? await read('all') : [];
  const isAlone = ({ name, owner }) => !name || !names.some((other) => other.name === name && other.owner === owner);
  return [...listed, ...unmarked.filter(isAlone)].filter((image) => image.owner !== session.project?.id);
}

async function readOffers() {
  const [offers, declined] = await current(Promise.all(['pending', 'rejected'].map(readOffered)));
  const ids = { offers: takeRecords(offers), declined: takeRecords(declined) };
  publish(now.which === 'declined' ? { ...ids, list: ids.declined } : ids);
}

/** What the image's record does not say: the name of a project that shares it, and why its import has failed. */
export async function readAbout(image) {
  const about = await call('GET', `/v1/images/${image.id}/about`, { quiet: true });
  await learnSharer(image, about.owner_name);
  return about;
}

/** The listed or the hidden images of that owner, who may be null: those with the name, or all without one. */
export async function readNamed({ name, owner }, hidden, audience = 'visibility=all') {
  const filters = Object.entries({ name: name && `eq:${name}`, owner }).filter(([, value]) => value);
  const query = filters.map(([key, value]) => `&${key}=${encodeURIComponent(value)}`).join('');
  const { items } = await readList(`/v2/images?limit=${PAGE}&${audience}&os_hidden=${hidden}${query}`, 'images');
  return items.filter((image) => (image.owner ?? null) === (owner ?? null));
}

/** The owner's images of the same name, listed or hidden, with the newest first. */
export async function readVersions(image) {
  const lists = image.name ? await each([false, true], (hidden) => readNamed(image, hidden)) : [];
  // A switch between the two readings shows one image in both.
  return newestFirst(new Map(lists.flat().map((version) => [version.id, version])).values());
}

export const secondMatch = (name, n) =>
  `${count(n, 'listed image')} of one project have the name “${name}”, so tools that look it up will fail.`;

/** Follows a change that has listed an image under a name. Nova's snapshots and backups may well share theirs. */
export async function warnOfSecondMatch(image) {
  const counts = image.name && !image.os_hidden && kindOf(image) === 'images';
  const listed = counts ? await optional(readNamed(image, false), []) : [];
  if (listed.length > 1) {
    notify(`${secondMatch(nameOf(image), listed.length)} Rename one, or make one the current version.`);
  }
}

async function readOpened() {
  const { opened } = now;
  const path = `/v2/images/${encodeURIComponent(opened.id)}`;
  try {
    const image = await call('GET', path);
    if (opened === now.opened) {
      opened.id = takeRecords([image])[0];
      opened.error = null;
      publish();
    }
    const [reply, about, versions] = await Promise.all([
      image.visibility === 'shared' && may('get_members', image) && optional(call('GET', `${path}/members`)),
      optional(readAbout(image)),
      optional(readVersions(image), []),
    ]);
    Object.assign(opened, { members: reply?.members ?? [], about, versions });
  } catch (error) {
    opened.error = error;
    if (error.status === 404 && now.which !== 'deleted') {
      forget([opened.id]);
    }
  }
  update();
}

/** The image of the panel, or '', which each refresh reads as well. */
export function openImage(id) {
  if (id.toLowerCase() !== now.opened.id.toLowerCase()) {
    now.opened = { ...unread().opened, id };
    if (id) {
      readOpened();
    }
  }
}

/** Without an answer, what was said before stays. */
export async function readFaults() {
  const reply = await optional(call('GET', '/v1/image-faults', { quiet: true }));
  if (!reply) {
    return;
  }
  const told = new Map(reply.unavailable.map((id) => [id, 'unavailable']));
  reply.images.forEach(({ id, fault }) => told.set(id, fault));
  now.moreFaults = reply.more_lost || reply.more_unavailable;
  if (told.size !== faults.size || [...told].some(([id, fault]) => faults.get(id) !== fault)) {
    faults = told;
    listVersion++;
  }
  update();
}

async function readTasks() {
  const busy = (now.list ?? []).filter((i) => i.status === 'importing').slice(0, 8);
  now.tasks = Object.fromEntries(await each(busy, async ({ id }) => [id, await optional(lastTask(id))]));
}

export async function readDelay() {
  const page = await call('GET', '/v1/deleted-images?limit=1', { quiet: true });
  const hasDeleted = page.deleted_images.length > 0;
  Object.assign(now, { deleteDelay: page.delete_delay, sharesBlocks: page.snapshots_share_blocks, hasDeleted });
}

/** {limits, usage} of the own project. Limits of sizes are in MiB, and what is used is in bytes. */
export const readQuota = async () => (now.quota = (await call('GET', '/v1/quota')).quota);

/** A copy is an import from a URL of the cluster. */
async function readImportMethods() {
  now.copies = (await call('GET', '/v2/info/import', { quiet: true }))['import-methods'].value.includes('web-download');
}

const namesAsked = new Set(); // projects that have made offers
onForget(() => namesAsked.clear());

async function readSharers() {
  const owners = new Map([...now.offers, ...now.declined].map((image) => [image.owner, image]));
  const unknown = [...owners.values()].filter(({ owner }) => !namesAsked.has(owner));
  await each(unknown, async (image) => (await optional(readAbout(image))) && namesAsked.add(image.owner));
}

/** The list works without all this, so a failure keeps what was read before. */
async function readContext() {
  if (session) {
    const reads = [
      readFaults, readDirectory, readDelay, readQuota, readSharers, readTasks, readPlaces, readImportMethods,
    ];
    await Promise.all(reads.map((read) => optional(read()).then(update)));
  }
}

const changedIds = new Set();

async function readLists() {
  const ids = [...changedIds];
  const isShort = !now.list || now.list.length <= SHORT || Date.now() > dueAt;
  const { which } = now;
  const list = which === 'deleted' ? readKept() : which in LISTS && (isShort ? readAll() : readChanges(ids));
  const offers = which === 'declined' ? readOffers() : optional(readOffers());
  try {
    await Promise.all([list, offers, now.opened.id && readOpened()]);
    ids.forEach((id) => changedIds.delete(id));
    now.error = null;
  } catch (error) {
    now.error = error instanceof Outdated ? null : error;
  }
  expireRights();
  update();
}

let turn = Promise.resolve();
let nextTurn = null;

/** Readings take turns, so that an older answer never replaces a newer one. Those who wait share the next turn. */
function readInTurn() {
  nextTurn ??= turn = turn.then(() => {
    nextTurn = null;
    return session && readLists();
  });
  return nextTurn;
}

export const refresh = () => readInTurn().then(readContext);

/** Follows each change of the page's own. It resolves when the lists show these images as the API has them. */
export async function reread(ids) {
  ids.forEach((id) => changedIds.add(id));
  await readInTurn();
  readContext();
}

export function chooseList(which) {
  if (which !== now.which) {
    Object.assign(now, { which, more: false, error: null });
    choices++;
    publish({ list: null });
    refresh();
  }
}

/** Looks for an exact name or an id among those that are not held here. */
export async function searchAll(text) {
  const byId = /^[\da-f-]{36}$/i.test(text) ? [`id=${text.toLowerCase()}`] : [];
  const replies = await each([`name=eq:${encodeURIComponent(text)}`, ...byId], (query) => readImages(inList(query)));
  const fresh = replies.flatMap(({ items }) => items).filter((image) => !held.list.includes(image.id));
  publish({ list: [...held.list, ...takeRecords(fresh)] });
  say(fresh.length ? `${count(fresh.length, 'image')} found` : `No other image has exactly this name or ID: ${text}`);
}
