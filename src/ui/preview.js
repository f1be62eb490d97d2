// What a question shows of the images that it is about.
import { buildOf, endOfId, isVersion, standingOf, versionOf } from './history.js';
import { visibilities } from './images.js';
import { kindOf, nameOf, nounOf, ownerOf, readVersions, totalSize } from './list.js';
import { isAdmin } from './session.js';
import { breakable, html, nothing, render, update } from './ui.js';
import { bytes, count, dayAndHour } from './words.js';
import { optional } from './work.js';

const audienceOf = (image) => (visibilities[image.visibility] ?? image.visibility).toLowerCase();
const factsOf = (image) =>
  [
    isVersion(image) && standingOf(image).toLowerCase(),
    `${audienceOf(image)} ${nounOf(image)}`,
    dayAndHour(image.created_at),
    buildOf(image),
    image.size && bytes(image.size),
    isAdmin() && ownerOf(image),
    endOfId(image),
  ].filter(Boolean).join(', ');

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

/** For a dialog about one image, if its name does not say which version that is. */
export const whichVersion = (image) => (isVersion(image) ? html`<p class="mut">${standingOf(image)}: ${versionOf(image)}</p>` : nothing);

/**
 * Returns a view that names the other versions of the image for which fits() holds, beneath sentence(how many).
 * They only inform, so the question does not wait for them.
 */
export function otherVersions(image, sentence, fits = () => true) {
  let view = nothing;
  optional(kindOf(image) === 'images' ? readVersions(image) : [], []).then((versions) => {
    const others = versions.filter((version) => version.id !== image.id && fits(version));
    view = remarkOn(others, sentence(count(others.length, 'other version')), 'Other versions');
    update();
  });
  return () => view;
}

/** A note with a short list of images, or nothing without any. */
export const remarkOn = (images, text, label) => (images.length ? html`<div class="note spared"><p>${text}</p>${listOf(images, label)}</div>` : nothing);
