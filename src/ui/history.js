// What the records of a name's versions say about its history (model/image_version.h). Pure.
import { propertiesOf } from './fields.js';
import { dayAndHour } from './words.js';

export const MARK = 'os_glance_version_state';
const [PUBLISHED, BUILD] = ['os_glance_version_published', 'os_glance_version_build'];
export const HISTORY = [PUBLISHED, BUILD, MARK];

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

/** The version that the name means: a listed one, or else the last published one. */
export function lastVersion(versions) {
  const sorted = newestFirst(versions);
  return sorted.find((image) => !image.os_hidden) ?? sorted.find(publishedAt);
}

const settingOf = ([key, value]) => (`${value}`.length > 60 ? key : `${key}=${value}`);

/** What the loser has and the winner lacks, in words. The hosts' own findings, such as flaws, are no loss. */
export const lossesOf = (loser, winner) => [
  ...loser.tags.filter((tag) => !winner.tags.includes(tag)).map((tag) => `the tag ${tag}`),
  ...propertiesOf(loser).filter(([key]) => !Object.hasOwn(winner, key) && !key.startsWith('tessera_')).map(settingOf),
  ...['min_disk', 'min_ram'].filter((key) => loser[key] && !winner[key]).map((key) => `${key}=${loser[key]}`),
  ...(loser.protected && !winner.protected ? ['its protection'] : []),
];
