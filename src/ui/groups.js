// The rows of the list of images. The snapshots and backups of one server fold into a row that opens.
import { filter, filtered, found, kindOf, order } from './list.js';
import { update } from './ui.js';

const opened = new Map(); // a group's key -> whether the user has opened or closed it
let last = { images: null, filter: '', rows: [] };

/** Any project can write a server's ID into its images, so the owner is a part of the key. */
const keyOf = (image) => (kindOf(image) !== 'images' && image.instance_uuid ? JSON.stringify([image.owner, image.instance_uuid]) : image.id);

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
  const byKey = new Map(images.map((image) => [keyOf(image), []]));
  images.forEach((image) => byKey.get(keyOf(image)).push(image));
  const oneServerFound = filtered() && [...byKey.values()].filter((some) => some.length > 1).length === 1;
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
