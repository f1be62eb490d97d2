// The switch of a name to another version, the rollback, and the questions before them. The hosts keep the rules.
import { audiences } from './actions.js';
import { call, site } from './api.js';
import { askToChange } from './batch.js';
import { readAllMembers } from './closing.js';
import { projectName } from './directory.js';
import { Failure, reworded } from './failure.js';
import { MARK, endOfId, lastVersion, lossesOf, openness, versionMark, versionOf } from './history.js';
import { hasData, nameOf, readVersions, reread } from './list.js';
import { listOf } from './preview.js';
import { mayBe } from './rights.js';
import { isAdmin } from './session.js';
import { PREVIEWED, asShown } from './shown.js';
import { html, note, nothing, notify } from './ui.js';
import { count } from './words.js';
import { each, optional } from './work.js';

// ---- what a switch would do -------------------------------------------------------------------

async function refuseLostData({ id }) {
  if ((await call('GET', `/v1/image-faults?image=${id}`)).images[0]?.fault === 'data_lost') {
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

const projectsIn = async (images) => [...new Set((await each(images, readAllMembers)).flat())].sort();

/**
 * `losers` are listed now, and `holders` say who has the name. `members` are those that the winner gets if it is
 * shared, and `dropped` those of its own that it loses. `lost` is in words.
 */
async function readSwitch(winner, versions, rollsBack = false) {
  const listed = versions.filter((version) => !version.os_hidden);
  const holders = listed.length ? listed : [lastVersion(versions) ?? []].flat();
  const [losers, others] = [listed, holders].map((some) => some.filter(({ id }) => id !== winner.id));
  const loser = others.find(hasData);
  const handsOn = (holder) => holder.visibility !== 'private' || (rollsBack && holders.length === 1);
  const own = winner.visibility === 'shared' ? await projectsIn([winner]) : [];
  const members = holders.length ? await projectsIn(holders.filter(handsOn)) : own;
  const lost = loser ? [...lossesOf(loser, winner), ...(await lostReplicas(loser, winner))] : [];
  return { winner, losers, holders, loser, members, dropped: own.filter((id) => !members.includes(id)), lost };
}

async function readPublication([winner]) {
  const [versions] = await Promise.all([readVersions(winner), refuseLostData(winner)]);
  return readSwitch(winner, versions);
}

/** A host of 2.1.0 lacks the route, and answers as if the image did not exist. */
async function callRollback(method, bad, query, options) {
  try {
    return await call(method, `/v1/images/${bad.id}/rollback?${query}`, { ...options, ms: 20000 });
  } catch (error) {
    const { host } = new URL(site());
    if (error.status === 404 && (await optional(call('GET', `/v2/images/${bad.id}`)))) {
      const help = 'Nothing was changed. Reload the page, or repeat this when all hosts are upgraded.';
      throw new Failure(`${host} runs an earlier release of Tessera, and a rollback needs a later one.`, { help });
    }
    throw error;
  }
}

/** The host's choice is `preview`, and `withdrawn` has the records of what it would withdraw. */
async function readRollback([bad]) {
  const none = `${nameOf(bad)} has no earlier version that differs from this one and can be downloaded.`;
  const help = 'Its panel lists the versions. Make one of them current, and then withdraw this one.';
  const inOwnWords = (error) => Promise.reject(error.status === 409 ? reworded(error, none, help) : error);
  const preview = await callRollback('GET', bad, '').catch(inOwnWords);
  const versions = await readVersions(bad);
  const withdrawn = versions.filter(({ id }) => preview.withdraws.includes(id));
  const plan = await readSwitch(preview.target, versions, true);
  return { ...plan, ...(preview.stays && { lost: [], dropped: [] }), preview, withdrawn };
}

const projectNames = (ids) => ids.map(projectName).join(', ');

// ---- the switch -------------------------------------------------------------------------------

const WITHDRAWN = 'This data was rolled back, so it is not published again unless you insist.';

const queryOf = (values) => new URLSearchParams(Object.entries(values).filter(([, value]) => value));

/** The usual help for this status is about uploads, and the hosts' advice for withdrawn data is a command. */
function explainRefusal(error) {
  if (error.reason === 'withdrawn') {
    throw reworded(error, WITHDRAWN, 'Publish a corrected build, or confirm it in the question of “Make current…”.');
  }
  throw error.status === 415 ? reworded(error, error.message, 'Choose another version.') : error;
}

/** Runs post(headers) while `image` is as it was shown, and says what the name has lost. */
async function carryOut(plan, image, post) {
  const name = nameOf(plan.winner);
  try {
    await asShown(image, PREVIEWED, post).catch(explainRefusal);
  } finally {
    await reread([image, plan.winner, ...plan.losers].map(({ id }) => id));
  }
  const sentences = [
    plan.lost.length && `${name} has lost ${plan.lost.join(', ')}, because a version inherits nothing.`,
    plan.dropped.length && `The current ${name} is no longer shared with ${projectNames(plan.dropped)}.`,
  ].filter(Boolean);
  if (sentences.length) {
    notify(sentences.join(' '));
  }
}

/** Makes the image the listed version of its name. `from` is the ID of the version that the user means to replace. */
export async function switchTo(winner, { visibility, from, force, signal } = {}) {
  const plan = await readPublication([winner]);
  const isFrom = ({ id }) => id === from;
  if (from && !plan.holders.some((holder) => isFrom(holder) || holder.id === winner.id)) {
    const message = plan.loser
      ? `The version of ${versionOf(plan.loser)} has become the current one meanwhile, so it stays.`
      : 'The version that it was to replace is no longer listed.';
    throw new Failure(message, { status: 412, help: 'Look at the versions, and decide again.' });
  }
  // With an earlier winner, the hosts would take `from` for the rollback of 2.1.0, and withdraw that version.
  const guards = winner[MARK] !== 'earlier' && plan.losers.some(isFrom);
  const path = `/v1/images/${winner.id}/replace?${queryOf({ visibility, from: guards && from, force: !!force })}`;
  await carryOut(plan, winner, (headers) => call('POST', path, { headers, signal }));
}

// ---- the questions ----------------------------------------------------------------------------

const CLOSES = html`<p class="mut">A choice that narrows the name also closes its other published versions.</p>`;

/** Radio buttons for those of the `wanted` visibilities that the user may give. */
function visibilityChoice({ winner, members }, wanted, chosen) {
  const shared = `Shared: ${projectNames(members) || 'no other project yet'}`;
  const choice = (value) => html`<p><label><input type="radio" name="visibility" value=${value} required
    .checked=${value === chosen} /> ${value === 'shared' ? shared : audiences[value]}</label></p>`;
  const offered = wanted.filter((value) => mayBe(value, [winner]));
  return html`<div class="lab">Who may use the name</div>
    <div role="radiogroup" aria-label="Visibility">${offered.map(choice)}</div>`;
}

const unlessAllowed = ({ winner }, usual) =>
  mayBe(usual, [winner]) ? nothing : note(`The name is ${usual}, and it takes an administrator to keep it so.`);

/** The images beneath a sentence that says what becomes of them, or nothing without any. */
function fateOf(images, fate) {
  const which = images.length === 1 ? 'This version' : count(images.length, 'version');
  return images.length ? html`<p>${which} ${fate}:</p>${listOf(images, `Versions that ${fate}`)}` : nothing;
}

const lossNotes = ({ lost, dropped }) => [
  lost.length ? note(`A version inherits nothing, so the name loses ${lost.join(', ')}.`) : nothing,
  dropped.length ? note(`It will no longer be shared with ${projectNames(dropped)}.`) : nothing,
];

const widestFirst = (visibilities) => visibilities.sort((a, b) => openness(b) - openness(a));

/** At first the narrower of the two visibilities is chosen. The hosts refuse one that shuts a project out. */
function publicationQuestion(plan, insists) {
  const { winner, losers, holders, members } = plan;
  const others = holders.filter(({ id }) => id !== winner.id);
  const [usual = winner.visibility] = widestFirst(others.map((image) => image.visibility));
  const hasReaders = others.length && (usual === 'shared' ? members.length : openness(usual) > openness('shared'));
  const wanted = hasReaders ? [...new Set([usual, 'public'])] : Object.keys(audiences);
  const [, narrower] = widestFirst([winner.visibility, usual]);
  const unlisted = others.length
    ? `No version is listed, so this one gets the members of the last one, ${endOfId(others[0])}.`
    : 'No other version is listed.';
  const hiding = losers.length ? fateOf(losers, 'will be hidden') : note(unlisted);
  const effects = [fateOf([winner], 'will be listed'), hiding, lossNotes(plan)];
  const anyway = html`${note('This data was rolled back, so it is probably bad.')}
    <label class="tick"><input type="checkbox" name="force" required /> Publish it again all the same</label>`;
  return {
    title: `Make this the current ${nameOf(winner)}?`,
    text: () => html`${effects}${visibilityChoice(plan, wanted, narrower)}${unlessAllowed(plan, usual)}
      ${others.length && !hasReaders && usual === 'shared' ? CLOSES : nothing}${insists() ? anyway : nothing}`,
    yes: 'Make current',
    ready: () => wanted.some((value) => mayBe(value, [winner])),
  };
}

export function makeCurrent(image, then) {
  let isRefused = false; // only the hosts know that an image is the twin of a withdrawn version
  const offerForce = (error) => {
    isRefused ||= error.reason === 'withdrawn';
    throw error.reason === 'withdrawn' ? reworded(error, WITHDRAWN, 'Confirm that below, or cancel.') : error;
  };
  const action = {
    done: 'made current',
    checksItself: true,
    fits: ({ status }) => status === 'active',
    look: readPublication,
    question: ([winner], plan) => publicationQuestion(plan, () => isRefused || versionMark(winner) === 'withdrawn'),
    call: (winner, { visibility, force, found }, { signal }) =>
      switchTo(winner, { visibility, force, from: found.loser?.id, signal }).catch(offerForce),
  };
  return askToChange(action, [image], then);
}

/** Where the hosts need a visibility, none is chosen at first: one may close the name, and the other open a version. */
function rollbackQuestion([bad], plan) {
  const { winner, losers, preview, withdrawn } = plan;
  const effects = [
    fateOf(withdrawn, 'will be withdrawn'),
    fateOf([winner], preview.stays ? 'will stay listed' : 'will be listed'),
    fateOf(losers.filter(({ id }) => !preview.withdraws.includes(id)), 'will be hidden'),
    preview.skips.map((skip) => note(`The version ${endOfId(skip)} is skipped, because ${skip.reason}.`)),
    html`<p>Withdrawn data is not published again unless somebody insists, but it still works by its ID.</p>`,
    lossNotes(plan),
  ];
  const choice = () => html`${visibilityChoice(plan, [preview.visibility, winner.visibility])}
    ${CLOSES}${unlessAllowed(plan, preview.visibility)}`;
  const isAside = preview.stays || preview.needs_force;
  return {
    title: isAside ? `Withdraw this version of ${nameOf(bad)}?` : `Roll ${nameOf(bad)} back?`,
    text: () => html`${effects}${preview.needs_visibility ? choice() : nothing}`,
    yes: isAside ? 'Withdraw' : 'Roll back',
    bad: isAside,
  };
}

/** The request names the target that the question has shown, and the answer to it is the force that it may need. */
function requestRollback(bad, { visibility, found: plan }, { signal }) {
  const query = queryOf({ to: plan.winner.id, visibility, force: plan.preview.needs_force });
  return carryOut(plan, bad, (headers) => callRollback('POST', bad, query, { headers, signal }));
}

export function rollBack(bad, then) {
  const action = {
    done: versionMark(bad) === 'earlier' ? 'withdrawn' : 'rolled back',
    checksItself: true,
    fits: (present) => !!present.name && (present[MARK] !== 'withdrawn' || bad[MARK] === 'withdrawn'),
    look: readRollback,
    question: rollbackQuestion,
    call: requestRollback,
  };
  return askToChange(action, [bad], then);
}
