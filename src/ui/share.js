// Giving an image to others: to a project as a member or as its owner, or to any tool as a link.
import { call, patch, setField } from './api.js';
import { button, formFor, submitButton } from './button.js';
import { isUnknownId, projectChooser } from './choose.js';
import {
  changeVersions, hiddenVersionsOf, linksPath, narrowVersions, readCurrent, readLinksOfName, readMembers, removeMember,
  versionsWithMembersOf,
} from './closing.js';
import { ask, ifStopped, show, workIn } from './dialog.js';
import { projectName } from './directory.js';
import { Failure, unlessGone } from './failure.js';
import { HISTORY, endOfId, openness, publishedAt, versionMark } from './history.js';
import { nameOf, ownerOf, readAbout, reread, warnOfSecondMatch } from './list.js';
import { readMembersOfVersions, unshareVersions } from './members.js';
import { otherVersions, remarkOn, whichVersion } from './preview.js';
import { mayNow } from './rights.js';
import { Differs, KNOWN_BY, PREVIEWED, asShown, gistOf } from './shown.js';
import { command, copyButton, html, labelled, note, nothing, options, say, update } from './ui.js';
import { count, moment } from './words.js';
import { each, optional } from './work.js';

const READING = html`<p class="mut" role="status">Reading…</p>`;

/** For promise.catch(), in a dialog that shows the present state after each try. */
const askingAgain = (answer) => (error) => {
  const help = `The dialog now shows the present state. Press ${answer} again if you agree.`;
  throw error instanceof Differs ? Object.assign(error, { help }) : error;
};

// ---- members ----------------------------------------------------------------------------------

const ANSWERS = { pending: 'not answered yet', accepted: 'accepted', rejected: 'declined' };
const AUDIENCE = [...KNOWN_BY, 'visibility', 'os_hidden'];

const isOpenToAll = (image) => openness(image.visibility) > openness('shared');

/**
 * What the dialog shows. `behind` has {project, version} for each member of another version, and `open` those that
 * everybody can use. The members of `unread` are unknown. `left` are the hidden versions that a rename has left behind
 * since the dialog was opened.
 */
async function readSharing(opened) {
  const image = await readCurrent(opened);
  const [members, about, others, left] = await Promise.all([
    readMembers(image),
    image.visibility === 'shared' ? null : readAbout(image),
    versionsWithMembersOf(image),
    image.name === opened.name ? [] : hiddenVersionsOf([opened]),
  ]);
  const shares = await readMembersOfVersions(others);
  const behind = shares.flatMap(({ version, projects }) => (projects ?? []).map((project) => ({ project, version })));
  const unread = shares.filter(({ projects }) => !projects).map(({ version }) => version);
  const former = about?.former_members ?? [];
  const shown = { image, members, former, behind, unread, open: others.filter(isOpenToAll) };
  const kept = `These hidden versions have kept the name “${opened.name}”. This dialog changes nothing for them.`;
  return { ...shown, remarks: [remarkOnOpen(shown), remarkOn(left, kept, 'Versions of the former name')] };
}

/** Such as "the listed version and 2 hidden versions". */
function versionsInWords(versions) {
  const hidden = versions.filter((version) => version.os_hidden).length;
  const parts = [hidden < versions.length && 'the listed version', hidden && count(hidden, 'hidden version')];
  return parts.filter(Boolean).join(' and ');
}

function remarkOnOpen({ image, open }) {
  const advice = image.os_hidden ? '' : ' To end that, confirm this image’s “Visibility…”.';
  const text = `Everybody can use ${versionsInWords(open)} of this name, member or not.${advice}`;
  return isOpenToAll(image) ? nothing : remarkOn(open, text, 'Versions that are open to all');
}

/** `shown` is what the dialog had when the user pressed Share. */
async function addMember({ image, former }, member, signal) {
  const about = image.visibility === 'shared' ? null : await readAbout(image);
  if (about?.former_members.some((id) => !former.includes(id))) {
    const help = 'They are named below. Press Share again if you agree.';
    throw new Failure('Other projects would get the image too.', { help });
  }
  const undone = `${nameOf(image)} was not shared with ${projectName(member)}, because you canceled.`;
  const add = async (headers) => {
    const members = await readMembers({ ...image, visibility: 'shared' });
    const isMember = members.some((m) => m.member_id === member);
    await (isMember || call('POST', `/v2/images/${image.id}/members`, { body: { member }, signal, headers }));
  };
  if (!about) {
    await asShown(image, AUDIENCE, add).catch(ifStopped(undone));
    return;
  }
  const makeShared = (headers) => setField(image.id, 'visibility', 'shared', { signal, headers });
  await asShown(image, AUDIENCE, makeShared, { visibility: 'shared' }).catch(ifStopped(undone));
  const changed = `Its visibility had already changed from ${image.visibility} to shared.`;
  await add()
    .catch(ifStopped(`${undone} ${changed}`))
    .catch((error) => Promise.reject(Object.assign(error, { help: changed })));
  await (isOpenToAll(image) && narrowVersions(image, 'shared', signal));
}

async function stopSharing({ image }, project, signal) {
  const remove = (headers) => image.visibility === 'shared' && removeMember(image, project, { signal, headers });
  await asShown(image, AUDIENCE, remove);
  await unshareVersions(image, project, signal);
}

/** Whoever opens a hidden version may mean only that one. */
function beforeStopping({ image, behind }, project) {
  const others = behind.filter((entry) => entry.project === project).map(({ version }) => version);
  return image.os_hidden && others.length > 0 && {
    title: `Stop sharing all versions of ${nameOf(image)}?`,
    text: html`<p>A name has one list of members, so the project ${projectName(project)} also loses
      ${versionsInWords(others)}.</p><p>To close only this hidden version, cancel, and make it private.</p>`,
    yes: 'Stop sharing all',
  };
}

/** A row for each project that is a member of the image, or only of other versions of it. */
function memberRows(shown, stop) {
  const { image, members, behind, unread } = shown;
  const row = (id) => {
    const status = members.find((m) => m.member_id === id)?.status;
    const doubt = status === 'pending' && isUnknownId(id) ? '; this ID could not be checked' : '';
    const others = behind.filter(({ project }) => project === id).map(({ version }) => version);
    const versions = others.length && `${status ? 'also' : 'still'} has ${versionsInWords(others)}`;
    const label = `Stop sharing with ${projectName(id)}`;
    const how = { look: 'btn sm', label, asks: () => beforeStopping(shown, id) };
    return html`<div class="item"><span><b>${projectName(id)}</b>
        <span class="mut">${[status && ANSWERS[status] + doubt, versions].filter(Boolean).join('; ')}</span></span>
      ${mayNow('delete_member', image) ? button('Stop sharing', () => stop(id), how) : nothing}</div>`;
  };
  const accept = html`<p>The other side accepts it on its page Images, or with this command:</p>
    ${command(`openstack image set --accept ${image.id}`)}`;
  const rows = [...new Set([...members.map((m) => m.member_id), ...behind.map(({ project }) => project)])].map(row);
  const unknown = 'The members of these versions could not be read. Open this dialog again to see them.';
  const none = rows.length || unread.length ? nothing : html`<p class="mut">It has no members.</p>`;
  return [rows, remarkOn(unread, unknown, 'Versions with unknown members'), members.length ? accept : none];
}

function sharingNotes({ image, former, open, remarks }) {
  const versions = open.length && !image.os_hidden ? ` That also closes ${versionsInWords(open)}.` : '';
  const closes = `Everybody can use it already. Sharing makes it visible to the chosen projects alone.${versions}`;
  const names = former.map(projectName).join(', ');
  const returns = `It was shared before. If you share it again, these projects get it back too: ${names}.`;
  return html`${whichVersion(image)}${isOpenToAll(image) ? note(closes) : nothing}
    ${former.length ? note(returns) : nothing}${remarks}`;
}

export function share(image) {
  const form = { shown: { image, members: null, former: [], open: [] } };
  const chooser = projectChooser('member', image.owner);
  const read = async () => (form.shown = await readSharing(image));
  const change = (answer, work) => {
    const { shown } = form;
    const readAll = () => Promise.all([optional(read()), reread([shown.image.id])]);
    return workIn(form, async (signal) => {
      await work(shown, signal).catch(askingAgain(answer)).finally(readAll);
      if (form.shown === shown) {
        const help = 'Open it again to see who has the image.';
        form.error = new Failure('The change was made, but this dialog could not read the new state.', { help });
      }
    });
  };
  const submit = (typed, element) =>
    change('Share', async (shown, signal) => {
      const member = await chooser.id(typed.member);
      if (member === shown.image.owner) {
        throw new Failure('That project owns the image.');
      }
      await addMember(shown, member, signal);
      element.reset();
      chooser.cleared();
    });
  const stop = (project) => change('Stop sharing', (shown, signal) => stopSharing(shown, project, signal));
  const scope = publishedAt(image) ? 'A new member gets only this version, and not' : 'This dialog changes nothing for';
  const alone = image.os_hidden && otherVersions(image, (some) => `${scope} ${some}.`);
  const body = () => html`${sharingNotes(form.shown)}
    ${formFor(submit, [chooser.field(), submitButton('Share')], 'inline')}${chooser.warning()}
    ${form.shown.members ? memberRows(form.shown, stop) : form.error ? nothing : READING}${alone ? alone() : nothing}`;
  show(() => `Share ${nameOf(form.shown.image)}`, body, { form, done: true });
  workIn(form, read);
}

// ---- the owner --------------------------------------------------------------------------------

const isEarlier = (version) => versionMark(version) === 'earlier';

/** The earlier versions go with the listed one, so that the new owner can roll back. */
function versionsOfOwner(hidden) {
  const rest = hidden.filter((version) => !isEarlier(version));
  return [
    remarkOn(hidden.filter(isEarlier), 'These earlier versions go with it.', 'Earlier versions'),
    remarkOn(rest, 'These hidden versions keep their owner.', 'Other versions'),
  ];
}

/** A version keeps its history if the patch states that again. One that goes alone must not enter another history. */
function patchOfOwner(version, owner, keepsHistory) {
  const stated = HISTORY.filter((key) => Object.hasOwn(version, key));
  const operation = (key) =>
    keepsHistory ? { op: 'add', path: `/${key}`, value: version[key] } : { op: 'remove', path: `/${key}` };
  return [{ op: 'replace', path: '/owner', value: owner }, ...stated.map(operation)];
}

/** The listed version goes last. If a quota stops the work, the same dialog can then finish it. */
async function giveAway({ image, hidden }, owner, signal) {
  const give = (version, { headers }) =>
    patch(version.id, patchOfOwner(version, owner, !image.os_hidden), signal, headers);
  const ifAsShown = (change) => asShown(image, PREVIEWED, change, { owner });
  await ifAsShown(() => null);
  const help = 'The listed version has kept its owner too. Press Change owner again to go on.';
  await changeVersions(image, hidden.filter(isEarlier), give, 'with the former owner', signal).catch((error) =>
    Promise.reject(Object.assign(error, { help: `${error.help ?? ''} ${help}` })),
  );
  await warnOfSecondMatch(await ifAsShown((headers, present) => give(present, { headers })));
}

export async function changeOwner(image) {
  const chooser = projectChooser('owner', image.owner);
  const anyway = html`<label class="tick"><input type="checkbox" name="anyway" /> Use this ID all the same</label>`;
  const question = { yes: 'Change owner' };
  let shown = null;
  const put = async (present) => {
    shown = { image: present, hidden: await hiddenVersionsOf([present]) };
    const loss = present.owner ? ` The project ${ownerOf(present)} loses these rights.` : '';
    const versions = versionsOfOwner(shown.hidden);
    question.title = `Change the owner of ${nameOf(present)}`;
    question.text = () => html`${whichVersion(present)}<p>The new owner can change and delete the image,
        and it counts toward that project’s quota.${loss}</p>
      ${chooser.field()}${chooser.warning()}${chooser.warning() === nothing ? nothing : anyway}${versions}`;
  };
  question.run = async (typed, signal) => {
    const id = await chooser.id(typed.owner);
    if (isUnknownId(id) && !typed.anyway) {
      const help = 'Correct or confirm it.';
      throw new Failure('No project with this ID was found, so nothing was changed.', { help });
    }
    if (gistOf(await hiddenVersionsOf([shown.image])) !== gistOf(shown.hidden)) {
      await put(shown.image);
      throw new Failure('Its hidden versions have changed meanwhile.', { help: 'Look at them, and answer again.' });
    }
    const putAgain = async (error) => (await (error instanceof Differs && put(error.present)), Promise.reject(error));
    const giving = giveAway(shown, id, signal).catch(putAgain).catch(askingAgain('Change owner'));
    await giving.finally(() => reread([image.id]));
    say('The owner is changed');
  };
  await put(image);
  ask(question);
}

// ---- links ------------------------------------------------------------------------------------

const LIVES = [
  [3600, '1 hour'],
  [86400, '1 day'],
  [7 * 86400, '7 days'],
  [30 * 86400, '30 days'],
  [365 * 86400, '1 year'],
];

const makerOf = (link) => link.user_name || link.user || (link.project ? 'another project' : 'an operator');
const endOf = (link) => `…${link.id.slice(-6)}`;

const newLink = (link) => html`<div class="lab">New link ${endOf(link)}<span class="sp"></span>
    ${copyButton(link.url, 'link')}</div>
  <pre id="link" class="whole">${link.url}</pre>
  <p role="status">Copy it now, because it is not shown again. It expires at ${moment(link.expires_at)}.</p>`;

function linkRow(link, image, revoke) {
  const version = link.version.id === image.id ? '' : `, to the hidden version ${endOfId(link.version)}`;
  return html`<div class="item"><span><span class="mono">${endOf(link)}</span>
      by <b>${makerOf(link)}</b>, expires at ${moment(link.expires_at)}${version}
      ${link.works === false ? html`<span class="mut">It does not work at present.</span>` : nothing}</span>
    ${revoke}</div>`;
}

const beforeRevokingAll = (image, all) => ({
  title: `Revoke ${count(all.length, 'link')} to ${nameOf(image)}?`,
  text: html`<p>Each link that the dialog lists stops working, for good.</p>`,
  yes: 'Revoke all',
});

export function links(opened) {
  const form = { image: opened, links: null, made: null };
  const read = async () => {
    const image = await readCurrent(opened);
    Object.assign(form, { image, links: await readLinksOfName(image) });
  };
  const create = async ({ seconds }) => {
    const [path, body] = [linksPath(form.image), { seconds: Number(seconds) }];
    const work = async (signal) => (form.made = await call('POST', path, { body, signal, ms: 20000 }));
    await ((await workIn(form, work, newLink)) && workIn(form, read));
  };
  const revokeOne = async (link, signal) => {
    await call('DELETE', `${linksPath(link.version)}/${link.id}`, { signal, ms: 20000 }).catch(unlessGone);
    form.made = link.id === form.made?.id ? null : form.made;
    form.links = form.links.filter((other) => other.id !== link.id);
    update();
  };
  const revoke = (some) => workIn(form, (signal) => each(some, (link) => revokeOne(link, signal)).then(read));
  const row = (link) => {
    const how = { look: 'btn sm', label: `Revoke ${endOf(link)}`, disabled: form.busy };
    return linkRow(link, form.image, button('Revoke', () => revoke([link]), how));
  };
  const life = labelled('Valid for', html`<select name="seconds">${options(LIVES, 3600)}</select>`);
  const creation = () => html`<p>Anybody who has a link can download this image without logging in.
      Use one for tools that only take a URL, such as Proxmox, iPXE or a BMC.</p>
    ${formFor(create, [life, submitButton('Create link', { disabled: form.busy })], 'inline')}`;
  const resting = html`<p>The links of a deactivated image work again when it is reactivated,
    unless you revoke them.</p>`;
  const list = () => (form.links.length ? form.links.map(row) : html`<p class="mut">It has no links.</p>`);
  const body = () => html`${whichVersion(form.image)}${form.image.status === 'active' ? creation() : resting}
    ${form.made ? newLink(form.made) : nothing}${form.links ? list() : form.error ? nothing : READING}`;
  const buttons = (close, all = form.links) =>
    all?.length > 1
      ? button('Revoke all…', () => revoke(all), { disabled: form.busy, asks: () => beforeRevokingAll(opened, all) })
      : nothing;
  show(`Links to ${nameOf(opened)}`, body, { form, done: true, buttons });
  workIn(form, read);
}
