// Which images of the list are shown, in which order, and which of them are selected. The address says the first two.
import { oneOf } from './address.js';
import { directory } from './directory.js';
import { buildName } from './history.js';
import {
  LISTS, chooseList, conditionOf, dateOf, flawOf, isShelved, isVolumeSnapshot, kindOf, listVersion, now, ownerOf,
  readImages, totalSize,
} from './list.js';
import { place } from './place.js';
import { onForget, session } from './session.js';
import { update } from './ui.js';
import { hasWord, searchable, wordsOf } from './words.js';
import { each, optional } from './work.js';

const DAY_MS = 86400000;
const SORTED_BY = ['created_at', 'name', 'status', 'owner', 'visibility', 'disk_format', 'size'];

/** q: the words of the search; age: in days, at least. */
export const NO_FILTER = { q: '', kind: '', visibility: '', status: '', owner: '', age: '' };
export const filter = { list: '', ...NO_FILTER };
export const order = { key: 'created_at', down: true };
export const filtered = () => Object.keys(NO_FILTER).some((key) => filter[key]);
export const marked = new Set();

/** Takes the view from the address. Another filter ends the selection, so that no action meets an unseen image. */
export function followFilter() {
  const { params } = place;
  const before = JSON.stringify(filter);
  Object.keys(NO_FILTER).forEach((key) => (filter[key] = params[key] ?? ''));
  filter.list = oneOf(params.list, ['hidden', 'community', 'declined', 'deleted']);
  filter.kind = oneOf(params.kind, ['images', 'snapshots', 'backups']);
  Object.assign(order, { key: oneOf(params.sort, SORTED_BY, 'created_at'), down: params.order !== 'up' });
  if (JSON.stringify(filter) !== before) {
    marked.clear();
  }
  chooseList(filter.list);
}
onForget(() => marked.clear());

const system = (i) => [i.os_distro, i.os_version].filter((x) => typeof x === 'string').join(' ');

/** A few words on an image, beneath its name. */
export function about(image) {
  if (kindOf(image) !== 'images') {
    const kind = isShelved(image) ? 'Shelved disk' : kindOf(image) === 'backups' ? 'Backup' : 'Snapshot';
    return image.instance_name || image.instance_uuid
      ? `${kind} of ${image.instance_name ?? `VM ${image.instance_uuid}`}`
      : kind;
  }
  if (isVolumeSnapshot(image)) {
    return 'Snapshot of a server on volumes';
  }
  return flawOf(image) || image.description || system(image) || (image.disk_format === 'iso' ? 'Installer' : '');
}

const texts = new WeakMap(); // what is searched of an image

function textOf(image) {
  if (!texts.has(image)) {
    const server = kindOf(image) === 'images' ? [] : [image.instance_uuid];
    const words = [image.name, ...image.tags, about(image), system(image), buildName(image)];
    texts.set(image, searchable([image.id, ...words, ...server]));
  }
  return texts.get(image);
}

const hasWords = (image, words) => words.every((word) => hasWord(textOf(image), word));

/** Keeps the last answer of f while the list and `key()` stay the same: the page is drawn often. */
function cached(key, f) {
  let last = '';
  let value;
  return () => {
    const is = `${listVersion} ${key()}`;
    if (is !== last) {
      value = f(now.list ?? []);
      last = is;
    }
    return value;
  };
}

const SORT_VALUES = {
  name: (i) => (i.name ?? '').toLowerCase(),
  owner: ownerOf,
  status: conditionOf,
  created_at: dateOf,
};

const sorted = cached(
  () => JSON.stringify([order, order.key === 'owner' && directory.projects.size]),
  (list) => {
    const value = SORT_VALUES[order.key] ?? ((i) => i[order.key] ?? '');
    const compare = (a, b) => (a < b ? -1 : a > b ? 1 : 0);
    setTimeout(() => list.forEach(textOf), 100); // so that the first key of a search is answered at once
    return list
      .map((i) => [value(i), i])
      .sort(([a, first], [b, second]) => compare(a, b) * (order.down ? -1 : 1) || compare(second.id, first.id))
      .map(([, i]) => i);
  },
);

/** The images that fit the filters, in order. */
export const found = cached(
  () => JSON.stringify([filter, order, directory.projects.size]),
  () => {
    const words = wordsOf(filter.q);
    const images = sorted().filter(
      (i) =>
        (!filter.kind || kindOf(i) === filter.kind) &&
        (!filter.age || Date.now() - Date.parse(dateOf(i)) > Number(filter.age) * DAY_MS) &&
        (!filter.visibility || i.visibility === filter.visibility) &&
        (!filter.status || conditionOf(i) === filter.status) &&
        (!filter.owner || i.owner === filter.owner) &&
        hasWords(i, words),
    );
    const there = new Set(marked.size ? images.map((i) => i.id) : []); // only rows of the table are selected
    marked.forEach((id) => there.has(id) || marked.delete(id));
    return images;
  },
);

const ownName = (image) => `${image.owner} ${image.name}`;

const countNames = cached(
  () => '',
  (list) => {
    const counts = new Map();
    list.filter((i) => i.name).forEach((i) => counts.set(ownName(i), (counts.get(ownName(i)) ?? 0) + 1));
    return counts;
  },
);

/** Whether the list has another image of that owner and name. */
export const hasNamesake = (image) => countNames().get(ownName(image)) > 1;

const OTHER_LISTS_OLD = 10000; // ms
let otherLists = { at: 0, images: {} };
onForget(() => (otherLists = { at: 0, images: {} }));

async function readOtherLists() {
  const mine = Object.assign(otherLists, { at: Date.now() });
  await each(
    Object.keys(LISTS).filter((list) => list !== filter.list),
    async (list) => {
      mine.images[list] = (await optional(readImages(LISTS[list], { most: 2000 })))?.items;
    },
  );
  update();
}

/** For a search that finds nothing: [list, number] for each of the other lists in which it would. */
export function foundElsewhere() {
  if (Date.now() - otherLists.at > OTHER_LISTS_OLD) {
    readOtherLists();
  }
  return Object.entries({ ...otherLists.images, declined: now.declined })
    .map(([list, images]) => [list, images?.filter((image) => hasWords(image, wordsOf(filter.q))).length])
    .filter(([list, n]) => n && list !== filter.list);
}

/** How many there are of each kind, how many the own project has, and who owns any. */
export const sums = cached(
  () => session?.project?.id,
  (list) => {
    const mine = list.filter((i) => i.owner === session?.project?.id);
    const ofKind = { images: 0, snapshots: 0, backups: 0 };
    list.forEach((i) => ofKind[kindOf(i)]++);
    return {
      all: list.length,
      ...ofKind,
      mine: mine.length,
      owners: [...new Set(list.map((i) => i.owner))].filter(Boolean),
      bytes: totalSize(list),
    };
  },
);
