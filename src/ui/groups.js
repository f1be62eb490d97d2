// The rows of the list of images. A series of snapshots or backups of one server folds into a row that opens.
import { kindOf } from './list.js';
import { filter, filtered, found, order } from './search.js';
import { update } from './ui.js';

const opened = new Map(); // a group's key -> whether the user has opened or closed it
let last = { images: null, filter: '', rows: [] };

/** Such as "-17", "_2027-01-02T03:00Z" or " 2 Jan 2027". */
const DATE_OR_NUMBER = /[-_.:/+ ]*(?:\b(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)[-, ]+){0,2}\d+(?:T\d+)?(?:Z\b)?/g;

/** What everybody can use is a template, which people look for by its name. */
const mayFold = (image) => kindOf(image) !== 'images' && image.instance_uuid && !['public', 'community'].includes(image.visibility);

/** A closed row stands for all of its images, so what it says must be true of each. Any project can write a server's ID into its own. */
const keyOf = (image) => (mayFold(image) ? JSON.stringify([image.owner, image.instance_uuid, kindOf(image), image.visibility, (image.name ?? '').replace(DATE_OR_NUMBER, '')]) : image.id);

const olderFirst = (a, b) => Date.parse(a.created_at) - Date.parse(b.created_at);

function rowsOfGroup(key, images, openAtFirst) {
  if (images.length === 1) {
    return [{ image: images[0] }];
  }
  if (order.key === 'created_at') {
    // The list of deleted images is in the order of deletion, which says nothing about the nights.
    images.sort((a, b) => olderFirst(a, b) * (order.down ? -1 : 1));
  }
  const newest = images.reduce((a, b) => (olderFirst(a, b) < 0 ? b : a));
  const group = { key, images, newest, open: opened.get(key) ?? openAtFirst };
  return [{ group }, ...(group.open ? images.map((image) => ({ image, inGroup: true })) : [])];
}

/** Each row is {image, inGroup} or {group}. A group has only images that match the filter, and stands where its first one would. */
export function listRows() {
  const images = found();
  if (images === last.images) {
    return last.rows;
  }
  if (JSON.stringify(filter) !== last.filter) {
    opened.clear();
  }
  const keys = images.map(keyOf);
  const byKey = new Map(keys.map((key) => [key, []]));
  images.forEach((image, n) => byKey.get(keys[n]).push(image));
  const servers = new Set([...byKey.values()].filter((some) => some.length > 1).map(([image]) => image.instance_uuid));
  const oneServerFound = filtered() && servers.size === 1;
  last = { images, filter: JSON.stringify(filter), rows: [...byKey].flatMap(([key, some]) => rowsOfGroup(key, some, oneServerFound)) };
  return last.rows;
}

/** All images in the order of the rows, also those of closed groups. */
export const imagesInRows = () => listRows().flatMap(({ group, image, inGroup }) => group?.images ?? (inGroup ? [] : [image]));

export function toggleGroup(group) {
  opened.set(group.key, !group.open);
  last.images = null;
  update();
}
