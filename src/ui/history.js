// What the records of a name's versions say about its history (model/image_version.h). Pure.
import { propertiesOf } from './fields.js';
import { dayAndHour } from './words.js';

export const MARK = 'os_glance_version_state';
const [PUBLISHED, BUILD] = ['os_glance_version_published', 'os_glance_version_build'];

/** When a switch has listed it, as a text that sorts by time; '' if it has no history. */
export const publishedAt = (image) => (Date.parse(image[PUBLISHED]) ? image[PUBLISHED] : '');

/** Stock clients move no marks, so only those count that agree with whether the image is listed. */
export const versionMark = (image) =>
  (image.os_hidden ? ['earlier', 'withdrawn'] : ['restored']).find((mark) => mark === image[MARK]);

/** Whether its name alone does not say which image it is. */
export const isVersion = (image) => image.os_hidden || !!publishedAt(image);

export const standingOf = (image) =>
  [image.os_hidden ? 'Hidden' : 'Listed', versionMark(image)].filter(Boolean).join(', ');
export const buildName = (image) => image[BUILD];
export const buildOf = (image) => (image[BUILD] ? `build ${image[BUILD]}` : '');
/** Versions share their name, and some their minute. */
export const endOfId = (image) => `…${image.id.slice(-8)}`;

export const versionOf = (image) =>
  [dayAndHour(publishedAt(image) || image.created_at), buildOf(image), endOfId(image)].filter(Boolean).join(', ');

const rankOf = (image) => `${publishedAt(image) || image.created_at} ${image.id}`;
export const newestFirst = (images) => [...images].sort((a, b) => (rankOf(a) < rankOf(b) ? 1 : -1));

/** Rises from private to public. */
export const openness = (visibility) => ['private', 'shared', 'community', 'public'].indexOf(visibility);

const contentOf = (image) =>
  JSON.stringify([image.os_hash_value ?? image.checksum, image.min_disk, image.min_ram, propertiesOf(image).sort()]);

/** The last earlier version that can be downloaded, and that differs from the listed one. `faulty` has IDs. */
export const rollbackTarget = (listed, versions, faulty) =>
  newestFirst(versions).find(
    (image) =>
      versionMark(image) === 'earlier' &&
      image.status === 'active' &&
      !faulty.includes(image.id) &&
      contentOf(image) !== contentOf(listed),
  );

const isBootSetting = (key) => /^(hw_|(os_type|os_secure_boot|architecture|min_disk|min_ram)$)/.test(key);

/** The tags and boot settings of the loser that the winner lacks, in words. */
export const lossesOf = (loser, winner) => [
  ...loser.tags.filter((tag) => !winner.tags.includes(tag)).map((tag) => `the tag ${tag}`),
  ...Object.keys(loser)
    .filter((key) => isBootSetting(key) && loser[key] && !winner[key])
    .map((key) => `${key}=${loser[key]}`),
];
