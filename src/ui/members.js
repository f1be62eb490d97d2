// The members of a name's versions. There may be hundreds of versions, and they mostly have the same few members.
import { changeVersions, readMembers, removeMember, versionsWithMembersOf } from './closing.js';
import { readNamed } from './list.js';
import { readMemberCounts } from './rights.js';
import { each, optional } from './work.js';

const USUAL_MAX = 10; // members, above which their lists cost more than asking each version

const isShared = (image) => image.visibility === 'shared';
const readProjects = async (image) => (await readMembers(image)).map((member) => member.member_id);

/** The IDs of the hidden versions of that name of which the project is a member. */
async function readOffered(image, project) {
  const offered = await readNamed(image, true, `member_status=all&visibility=offered:${encodeURIComponent(project)}`);
  return new Set(offered.map(({ id }) => id));
}

/**
 * {version, projects} for each of these versions that is shared. `projects` is null if they cannot be read.
 * One list tells which versions have a member of the first. Only a version with further members is asked by itself.
 */
export async function readMembersOfVersions(versions) {
  const shared = versions.filter(isShared);
  if (!shared.length) {
    return [];
  }
  const first = await optional(readProjects(shared[0]), []);
  const usual = first.length <= USUAL_MAX ? first : [];
  const offers = await each(usual, (project) => optional(readOffered(shared[0], project), new Set()));
  const counts = await optional(readMemberCounts(shared), {});
  return each(shared, async (version) => {
    const found = usual.filter((_, n) => offers[n].has(version.id));
    return { version, projects: found.length === counts[version.id] ? found : await optional(readProjects(version)) };
  });
}

/** Follows the removal of a member. The hosts leave out unpublished versions, and those of 2.1.0 all others. */
export async function unshareVersions(listed, project, signal) {
  const remove = (version, options) => isShared(version) && removeMember(version, project, options);
  const shares = await readMembersOfVersions(await versionsWithMembersOf(listed));
  const left = shares.filter(({ projects }) => projects?.includes(project) ?? true).map(({ version }) => version);
  await changeVersions(listed, left, remove, 'shared', signal);
}
