// What a question shows of the images that it is about, and the check that they are still the same when it is answered.
import { call } from './api.js';
import { Failure } from './failure.js';
import { visibilities } from './images.js';
import { nameOf, nounOf, ownerOf, totalSize } from './list.js';
import { isAdmin } from './session.js';
import { breakable, html, nothing, render } from './ui.js';
import { bytes, count, dayAndHour } from './words.js';

const audienceOf = (image) => (visibilities[image.visibility] ?? image.visibility).toLowerCase();
const factsOf = (image) => [`${audienceOf(image)} ${nounOf(image)}`, dayAndHour(image.created_at), image.size && bytes(image.size), isAdmin() && ownerOf(image)].filter(Boolean).join(', ');

/** Every one of the images, in a box that scrolls. There may be thousands, so it is drawn once, and not with each update. */
export function listOf(images, label) {
  const box = Object.assign(document.createElement('ul'), { className: 'preview', tabIndex: 0, ariaLabel: label });
  render(images.map((image) => html`<li title=${image.id}><b dir="auto">${breakable(nameOf(image))}</b> <span class="mut">${factsOf(image)}</span></li>`), box);
  return box;
}

/** Counts the images by keyOf(), and lets describe(n, key) put each count into words. */
function tally(images, keyOf, describe) {
  const counts = new Map();
  images.map(keyOf).forEach((key) => counts.set(key, (counts.get(key) ?? 0) + 1));
  return [...counts].map(([key, n]) => describe(n, key)).join(', ');
}

/** One template among hundreds of backups is easy to miss in the list, but not here. */
function totals(images) {
  const kinds = tally(images, (image) => `${audienceOf(image)} ${nounOf(image)}`, count);
  const owners = tally(images, ownerOf, (n, owner) => `${count(n, 'image')} of ${owner || 'no project'}`);
  return html`<p><b>${bytes(totalSize(images))} in all</b>: ${kinds}.${isAdmin() ? ` By project: ${owners}.` : ''}</p>`;
}

export const previewOf = (images) => html`${images.length > 1 ? totals(images) : nothing}${listOf(images, 'Affected images')}`;

const WATCHED = { name: 'name', owner: 'owner', visibility: 'visibility', checksum: 'data' };

/**
 * A question may stay open for hours, while somebody else renames an image, publishes it or uploads its data. This throws if so.
 * `wanted` has the values that the answer sets, which an earlier try may have set already.
 */
export async function checkUnchanged(image, wanted = {}) {
  const present = await call('GET', `/v2/images/${image.id}`);
  const field = Object.keys(WATCHED).find((key) => present[key] !== image[key] && present[key] !== wanted[key]);
  if (field) {
    throw new Failure(`Its ${WATCHED[field]} has changed since it was listed, so it was left alone.`, { help: 'Cancel, and look at it again.' });
  }
}
