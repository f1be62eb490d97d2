// Giving an image to others: to a project as a member or as its owner, or to any tool as a link.
import { call, setField } from './api.js';
import { button, formFor, smallButton, submitButton } from './button.js';
import { isUnknownId, projectChooser } from './choose.js';
import {
  changeVersions, hiddenVersionsOf, linksPath, narrowVersions, readLinksOfName, readMembers, removeMember,
  unshareVersions,
} from './closing.js';
import { ask, ifStopped, show, workIn } from './dialog.js';
import { projectName } from './directory.js';
import { Failure, unlessGone } from './failure.js';
import { endOfId, versionMark, openness } from './history.js';
import { nameOf, ownerOf, readAbout, reread, warnOfSecondMatch } from './list.js';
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

/** What the dialog shows. `behind` has a project for each hidden version that is shared with it. */
async function readSharing({ id }) {
  const image = await call('GET', `/v2/images/${id}`);
  const [members, about, hidden] = await Promise.all([
    readMembers(image),
    image.visibility === 'shared' ? null : readAbout(image),
    hiddenVersionsOf([image]),
  ]);
  const behind = (await each(hidden, (version) => optional(readMembers(version), []))).flat().map((m) => m.member_id);
  return { image, members, former: about?.former_members ?? [], behind, open: hidden.filter(isOpenToAll) };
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

/** A row for each project that is a member of the image, or only of hidden versions of it. */
function memberRows({ image, members, behind }, stop) {
  const row = (id) => {
    const status = members.find((m) => m.member_id === id)?.status;
    const doubt = status === 'pending' && isUnknownId(id) ? '; this ID could not be checked' : '';
    const hidden = behind.filter((other) => other === id).length;
    const versions = hidden && `${status ? 'also' : 'still'} has ${count(hidden, 'hidden version')}`;
    return html`<div class="item"><span><b>${projectName(id)}</b>
        <span class="mut">${[status && ANSWERS[status] + doubt, versions].filter(Boolean).join('; ')}</span></span>
      ${mayNow('delete_member', image) ? smallButton('Stop sharing', () => stop(id)) : nothing}</div>`;
  };
  const accept = html`<p>The other side accepts it on its page Images, or with this command:</p>
    ${command(`openstack image set --accept ${image.id}`)}`;
  const rows = [...new Set([...members.map((m) => m.member_id), ...behind])].map(row);
  return [rows, members.length ? accept : html`<p class="mut">It has no members.</p>`];
}

function sharingNotes({ image, former, open }) {
  const versions = open.length ? ` That also closes ${count(open.length, 'hidden version')}.` : '';
  const closes = `Everybody can use it already. Sharing makes it visible to the chosen projects alone.${versions}`;
  const names = former.map(projectName).join(', ');
  const returns = `It was shared before. If you share it again, these projects get it back too: ${names}.`;
  return html`${whichVersion(image)}${isOpenToAll(image) ? note(closes) : nothing}
    ${former.length ? note(returns) : nothing}`;
}

export function share(image) {
  const form = { shown: { image, members: null, former: [], open: [] } };
  const chooser = projectChooser('member', image.owner);
  const read = async () => (form.shown = await readSharing(image));
  const change = (answer, work) => {
    const { shown } = form;
    const readAll = () => Promise.all([optional(read()), reread([image.id])]);
    return workIn(form, (signal) => work(shown, signal).catch(askingAgain(answer)).finally(readAll));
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
  const alone = image.os_hidden && otherVersions(image, (some) => `This dialog changes nothing for ${some}.`);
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

async function giveAway({ image, hidden }, owner, signal) {
  const give = ({ id }, options) => setField(id, 'owner', owner, options);
  const given = await asShown(image, PREVIEWED, (headers) => give(image, { signal, headers }), { owner });
  await changeVersions(image, hidden.filter(isEarlier), give, 'with the former owner', signal);
  await warnOfSecondMatch(given);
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

export function links(image) {
  const form = { links: null, made: null };
  const read = async () => (form.links = await readLinksOfName(image));
  const create = async ({ seconds }) => {
    const body = { seconds: Number(seconds) };
    const work = async (signal) => (form.made = await call('POST', linksPath(image), { body, signal, ms: 20000 }));
    await ((await workIn(form, work, newLink)) && workIn(form, read));
  };
  const revokeOne = async (link, signal) => {
    await call('DELETE', `${linksPath(link.version)}/${link.id}`, { signal, ms: 20000 }).catch(unlessGone);
    form.made = link.id === form.made?.id ? null : form.made;
    form.links = form.links.filter((other) => other.id !== link.id);
    update();
  };
  const revoke = (some) => workIn(form, (signal) => each(some, (link) => revokeOne(link, signal)).then(read));
  const row = (link) =>
    linkRow(link, image, button('Revoke', () => revoke([link]), { look: 'btn sm', disabled: form.busy }));
  const life = labelled('Valid for', html`<select name="seconds">${options(LIVES, 3600)}</select>`);
  const creation = () => html`<p>Anybody who has a link can download this image without logging in.
      Use one for tools that only take a URL, such as Proxmox, iPXE or a BMC.</p>
    ${formFor(create, [life, submitButton('Create link', { disabled: form.busy })], 'inline')}`;
  const resting = html`<p>The links of a deactivated image work again when it is reactivated,
    unless you revoke them.</p>`;
  const list = () => (form.links.length ? form.links.map(row) : html`<p class="mut">It has no links.</p>`);
  const body = () => html`${whichVersion(image)}${image.status === 'active' ? creation() : resting}
    ${form.made ? newLink(form.made) : nothing}${form.links ? list() : form.error ? nothing : READING}`;
  const buttons = (close, all = form.links) =>
    all?.length > 1
      ? button('Revoke all…', () => revoke(all), { disabled: form.busy, asks: () => beforeRevokingAll(image, all) })
      : nothing;
  show(`Links to ${nameOf(image)}`, body, { form, done: true, buttons });
  workIn(form, read);
}
