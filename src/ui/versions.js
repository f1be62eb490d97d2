// The switch of a name to another of its versions, and the questions before it.
import { audiences } from './actions.js';
import { call, site } from './api.js';
import { askToChange } from './batch.js';
import { readMembers } from './closing.js';
import { projectName } from './directory.js';
import { Failure } from './failure.js';
import { lossesOf, versionMark, openness, publishedAt, rollbackTarget, versionOf } from './history.js';
import { hasData, nameOf, readNamed, readVersions, reread } from './list.js';
import { listOf } from './preview.js';
import { mayBe } from './rights.js';
import { isAdmin } from './session.js';
import { PREVIEWED, asShown } from './shown.js';
import { html, note, nothing, notify } from './ui.js';
import { count } from './words.js';
import { each, optional } from './work.js';

// ---- what a switch would do -------------------------------------------------------------------

/** 'data_lost', 'unavailable', or nothing if the image can be downloaded. */
async function faultOf({ id }) {
  const { images, unavailable } = await call('GET', `/v1/image-faults?image=${id}`);
  return images[0]?.fault ?? (unavailable.length ? 'unavailable' : undefined);
}

async function refuseLostData(winner) {
  if ((await faultOf(winner)) === 'data_lost') {
    const help = 'Choose another version, or ask an administrator to restore this one from a backup.';
    throw new Failure('The data of this version is lost, so it cannot become the current one.', { help });
  }
}

/** Only administrators learn the number of replicas. */
async function lostReplicas(loser, winner) {
  const wanted = async ({ id }) => (await optional(call('GET', `/v1/images/${id}/replicas`)))?.replicas_wanted;
  const [before, after] = isAdmin() ? await each([loser, winner], wanted) : [];
  return before && !after ? [`its own number of replicas (${before})`] : [];
}

const projectsIn = async (images) =>
  [...new Set((await each(images, readMembers)).flat().map((member) => member.member_id))].sort();

/** `losers` are listed now, `members` are theirs, and `own` those of the winner. `lost` is in words. */
async function readSwitch(winner) {
  const losers = (await readNamed(winner, false)).filter(({ id }) => id !== winner.id);
  const loser = losers.find(hasData);
  const [members, own] = await Promise.all([projectsIn(losers), projectsIn([winner])]);
  const lost = loser ? [...lossesOf(loser, winner), ...(await lostReplicas(loser, winner))] : [];
  return { winner, losers, loser, members, own, lost };
}

/** The widest visibility with which the name is listed now. */
const usualVisibility = ({ losers }) =>
  losers.map((image) => image.visibility).sort((a, b) => openness(b) - openness(a))[0];

/** A hidden winner keeps no members of its own. A switch between two listed images unites theirs. */
const droppedMembers = ({ winner, losers, members, own }) =>
  winner.os_hidden && losers.length ? own.filter((id) => !members.includes(id)) : [];

const projectNames = (ids) => ids.map(projectName).join(', ');

// ---- the switch -------------------------------------------------------------------------------

/** A host of 2.0.0 would ignore the visibility and the marks, and so give the name other readers or a false history. */
function needsHistory(plan, visibility) {
  const { winner, losers } = plan;
  const isWider = losers.length && openness(winner.visibility) > Math.max(1, openness(usualVisibility(plan)));
  return !!versionMark(winner) || visibility !== winner.visibility || isWider || droppedMembers(plan).length > 0;
}

/** The address of a host that has just shown that it keeps a name's audience and history. */
async function hostWithHistory({ id }) {
  const only = site();
  // No image has that name, so no rule can refuse the question.
  if (!(await call('GET', `/v1/image-replacement?name=${id}&visibility=private`, { only })).history) {
    throw new Failure(`${new URL(only).host} runs release 2.0.0, which cannot make this switch safely.`, {
      help: 'Nothing was changed. Repeat it when the hosts are upgraded.',
    });
  }
  return only;
}

function reportSwitch(plan, record, visibility) {
  const name = nameOf(record);
  const dropped = droppedMembers(plan);
  const isAsAsked = !visibility || record.visibility === visibility;
  const sentences = [
    plan.lost.length && `${name} has lost ${plan.lost.join(', ')}, because a version inherits nothing.`,
    dropped.length && `The current ${name} is no longer shared with ${projectNames(dropped)}.`,
    !isAsAsked && `The current ${name} is ${record.visibility}, and not ${visibility}. Change its visibility.`,
  ].filter(Boolean);
  if (sentences.length) {
    notify(sentences.join(' '));
  }
}

/** Makes the image the listed version of its name. `from` is the ID that the user has seen listed. */
export async function switchTo(winner, { visibility, from, signal } = {}) {
  const [plan] = await Promise.all([readSwitch(winner), refuseLostData(winner)]);
  if (from && plan.loser && !plan.losers.some(({ id }) => id === from)) {
    const help = 'Look at the versions, and decide again.';
    const message = `The version of ${versionOf(plan.loser)} has become the listed one meanwhile, so it stays.`;
    throw new Failure(message, { status: 412, help });
  }
  const only = needsHistory(plan, visibility ?? winner.visibility) ? await hostWithHistory(winner) : '';
  const query = new URLSearchParams(Object.entries({ visibility, from }).filter(([, value]) => value));
  const path = `/v1/images/${winner.id}/replace?${query}`;
  const post = (headers) => call('POST', path, { headers, signal, only, ms: only ? 20000 : undefined });
  try {
    reportSwitch(plan, await asShown(winner, PREVIEWED, post), visibility);
  } finally {
    await reread([winner, ...plan.losers].map(({ id }) => id));
  }
}

// ---- the questions ----------------------------------------------------------------------------

/** The hosts refuse a visibility with which a project would lose the name. */
function keepsReaders(plan, visibility) {
  const usual = usualVisibility(plan);
  const hasReaders = usual === 'shared' ? plan.members.length > 0 : openness(usual) > openness('shared');
  return !hasReaders || [usual, 'public'].includes(visibility);
}

function readersWith(plan, visibility) {
  const { winner, losers, members, own } = plan;
  const projects = winner.os_hidden && losers.length ? members : [...new Set([...members, ...own])];
  const shared = `Shared: ${projectNames(projects) || 'no other project yet'}`;
  return visibility === 'shared' ? shared : audiences[visibility];
}

/** At first the narrower of the two visibilities is chosen. If that will not do, the user has to open the winner. */
function visibilityChoice(plan) {
  const { winner } = plan;
  const both = [winner.visibility, usualVisibility(plan) ?? winner.visibility];
  const [narrower] = both.sort((a, b) => openness(a) - openness(b));
  const choice = (value) => html`<p><label><input type="radio" name="visibility" value=${value} required
    .checked=${value === narrower} /> ${readersWith(plan, value)}</label></p>`;
  const offered = Object.keys(audiences).filter((value) => keepsReaders(plan, value) && mayBe(value, [winner]));
  return html`<div class="lab">Who may use the name</div>
    <div role="radiogroup" aria-label="Visibility">${offered.map(choice)}</div>`;
}

function effects(plan) {
  const { winner, losers, lost } = plan;
  const dropped = droppedMembers(plan);
  const withdraws = versionMark(winner) === 'earlier' ? ', and withdrawn with all that were published in between' : '';
  const which = losers.length === 1 ? 'This version' : count(losers.length, 'version');
  const unlisted = 'No version is listed, so nothing says who had the name. This one keeps its own readers.';
  const [listing, hiding] = [listOf([winner], 'Will be listed'), listOf(losers, 'Will be hidden')];
  return () => html`<p>This version will be listed:</p>${listing}
    ${losers.length ? html`<p>${which} will be hidden${withdraws}:</p>${hiding}` : note(unlisted)}
    ${lost.length ? note(`A version inherits nothing, so the name loses ${lost.join(', ')}.`) : nothing}
    ${dropped.length ? note(`It will no longer be shared with ${projectNames(dropped)}.`) : nothing}
    ${visibilityChoice(plan)}`;
}

const SWITCH = {
  done: 'made current',
  checksItself: true,
  call: (image, { visibility, found: { winner, loser } }, { signal }) =>
    switchTo(winner, { visibility, from: loser?.id, signal }),
};

export function makeCurrent(image, then) {
  const look = async ([winner]) => (await Promise.all([readSwitch(winner), refuseLostData(winner)]))[0];
  const question = ([winner], plan) => ({
    title: `Make this the current ${nameOf(winner)}?`,
    text: effects(plan),
    yes: 'Make current',
  });
  return askToChange({ ...SWITCH, look, question, fits: ({ status }) => status === 'active' }, [image], then);
}

async function readRollback([listed]) {
  const versions = await readVersions(listed);
  const faulty = [];
  for (let target; (target = rollbackTarget(listed, versions, faulty)); faulty.push(target.id)) {
    if (!(await faultOf(target))) {
      return readSwitch(target);
    }
  }
  throw new Failure(`${nameOf(listed)} has no earlier version that differs from this one and can be downloaded.`, {
    help: 'Its panel lists the versions, of which you can make any current.',
  });
}

export function rollBack(image, then) {
  const question = ([listed], plan) => ({
    title: `Roll ${nameOf(listed)} back?`,
    text: effects(plan),
    yes: 'Roll back',
  });
  const fits = (listed) => !listed.os_hidden && publishedAt(listed);
  return askToChange({ ...SWITCH, done: 'rolled back', look: readRollback, question, fits }, [image], then);
}
