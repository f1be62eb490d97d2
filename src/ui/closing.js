// Closing a name closes all its versions. The listed one comes first, and the hidden ones are read only afterwards, so
// that a switch which runs meanwhile hands on nothing that was closed.
import { call, readList, setField } from './api.js';
import { ifStopped } from './dialog.js';
import { Failure, reworded, unlessGone } from './failure.js';
import { endOfId, lastVersion, openness, publishedAt } from './history.js';
import { nameOf, readAbout, readNamed, readVersions } from './list.js';
import { KNOWN_BY, afterLook, differenceOf, expecting } from './shown.js';
import { count } from './words.js';
import { Stopped, each } from './work.js';

const nameKey = ({ owner, name }) => JSON.stringify([owner, name]);

/** The hidden versions of those images that are listed. A hidden image stands for itself alone. */
export async function hiddenVersionsOf(images) {
  const listed = images.filter((image) => image.name && !image.os_hidden);
  const names = new Set(listed.map(nameKey));
  const owners = [...new Set(listed.map((image) => image.owner))];
  const name = listed.length === 1 ? listed[0].name : undefined;
  const lists = await each(owners, (owner) => readNamed({ owner, name }, true));
  const ids = new Set(listed.map(({ id }) => id)); // one may have been hidden since it was read
  return lists.flat().filter((image) => names.has(nameKey(image)) && !ids.has(image.id));
}

/** The present record. A dialog that was opened for the listed version is about the name, so it follows a switch. */
export async function readCurrent(opened) {
  const image = await call('GET', `/v2/images/${opened.id}`);
  const isReplaced = !opened.os_hidden && image.os_hidden && publishedAt(image);
  const last = isReplaced && lastVersion(await readVersions(image));
  return last && !last.os_hidden ? last : image;
}

/** The other versions that a member leaves together with this one. */
export async function versionsWithMembersOf(image) {
  if (!publishedAt(image)) {
    return hiddenVersionsOf([image]);
  }
  const versions = await readVersions(image);
  const last = lastVersion(versions);
  const belongs = (version) => publishedAt(version) || version === last || (version.os_hidden && !image.os_hidden);
  return versions.filter((version) => version.id !== image.id && belongs(version));
}

const membersPath = ({ id }) => `/v2/images/${id}/members`;
/** The members of an image that is not shared are dormant, and read nothing. */
export const readMembers = async (image) =>
  image.visibility === 'shared' ? (await call('GET', membersPath(image))).members : [];

/** The IDs of its members, also of dormant ones. */
export const readAllMembers = async (image) =>
  image.visibility === 'shared'
    ? (await readMembers(image)).map((member) => member.member_id)
    : (await readAbout(image)).former_members;

export const removeMember = (image, project, options) =>
  call('DELETE', `${membersPath(image)}/${encodeURIComponent(project)}`, options).catch(unlessGone);

/**
 * Runs change(present record, options of its request) for each version that still has the name of `listed`. One that
 * refuses does not keep the others from it. `undone` says how such a version stays.
 */
export async function changeVersions(listed, versions, change, undone, signal) {
  const refused = [];
  const ifStillVersion = (present) =>
    differenceOf(listed, present, KNOWN_BY) ||
    change(present, { signal, headers: expecting(present, [...KNOWN_BY, 'visibility']) });
  await each(versions, (version) =>
    afterLook(version, ifStillVersion).catch(unlessGone).catch((error) => refused.push([version, error])),
  );
  if (refused.length) {
    const [version, error] = refused[0];
    const which = `${count(refused.length, 'other version')} of ${nameOf(listed)}, such as ${endOfId(version)},`;
    const sentence = `${which} ${refused.length === 1 ? 'is' : 'are'} still ${undone}`;
    if (error instanceof Stopped) {
      ifStopped(`${sentence}, because you canceled.`)(error);
    }
    throw error instanceof Failure ? reworded(error, `${sentence}: ${error.message}`, error.help) : error;
  }
}

/** Follows a change of the image's visibility: no hidden version stays more open. Returns those that were. */
export async function narrowVersions(listed, visibility, signal) {
  const isWider = (image) => openness(image.visibility) > openness(visibility);
  const wider = (await hiddenVersionsOf([listed])).filter(isWider);
  const members = wider.length ? await readMembers({ ...listed, visibility }) : [];
  const narrow = async (version, options) => {
    if (isWider(version)) {
      await setField(version.id, 'visibility', visibility, options);
      // Its dormant members have come alive. Cancel must not leave it half closed.
      const woken = await readMembers({ ...version, visibility });
      const surplus = woken.filter((m) => !members.some(({ member_id: id }) => id === m.member_id));
      await each(surplus, (m) => removeMember(version, m.member_id));
    }
  };
  await changeVersions(listed, wider, narrow, 'open', signal);
  return wider;
}

export const linksPath = ({ id }) => `/v1/images/${id}/links`;

/** The links of the image and of its hidden versions, each with its `version`. */
export async function readLinksOfName(image) {
  const linksOf = async (version) =>
    (await readList(linksPath(version), 'links')).items.map((link) => ({ ...link, version }));
  const own = await linksOf(image);
  // Whoever can only use the name may not see the links of its other versions.
  const ifAllowed = (error) => ([403, 404].includes(error.status) ? [] : Promise.reject(error));
  const others = await each(await hiddenVersionsOf([image]), (version) => linksOf(version).catch(ifAllowed));
  return [...own, ...others.flat()];
}
