// Giving an image to others: to a project as a member or as its owner, or to any tool as a link.
import { call, readList, setField } from './api.js';
import { button, formFor, smallButton, submitButton } from './button.js';
import { isUnknownId, projectChooser } from './choose.js';
import { ask, ifStopped, show, workIn } from './dialog.js';
import { projectName } from './directory.js';
import { Failure } from './failure.js';
import { nameOf, ownerOf, readAbout, reread } from './list.js';
import { mayNow } from './rights.js';
import { command, copyButton, html, labelled, note, nothing, options, say } from './ui.js';
import { moment } from './words.js';
import { optional } from './work.js';

const READING = html`<p class="mut" role="status">Reading…</p>`;

// ---- members ----------------------------------------------------------------------------------

const ANSWERS = { pending: 'not answered yet', accepted: 'accepted', rejected: 'declined' };

export function share(image) {
  const form = { members: null, former: [] };
  const chooser = projectChooser('member', image.owner);
  const path = `/v2/images/${image.id}`;
  const read = async () => {
    image = await call('GET', path);
    form.former = image.visibility === 'shared' ? [] : (await readAbout(image)).former_members;
    form.members = image.visibility === 'shared' ? (await call('GET', `${path}/members`)).members : [];
  };
  const change = (work) =>
    workIn(form, (signal) => work(signal).finally(() => Promise.all([optional(read()), reread([image.id])])));

  async function add(element, signal) {
    const told = form.former;
    const [member] = await Promise.all([chooser.id(element.member.value), read()]);
    if (form.former.some((id) => !told.includes(id))) {
      const help = 'They are named below. Press Share again if you agree.';
      throw new Failure('Other projects would get the image too.', { help });
    }
    if (member === image.owner) {
      throw new Failure('That project owns the image.');
    }
    let undone = `${nameOf(image)} was not shared with ${projectName(member)}, because you canceled.`;
    if (image.visibility !== 'shared') {
      await setField(image.id, 'visibility', 'shared', signal).catch(ifStopped(undone));
      undone += ` Its visibility had already changed from ${image.visibility} to shared.`;
    }
    await call('POST', `${path}/members`, { body: { member }, signal }).catch(ifStopped(undone));
    element.reset();
  }

  const submit = (values, element) => change((signal) => add(element, signal));
  const row = ({ member_id: id, status }) => {
    const stop = () => change((signal) => call('DELETE', `${path}/members/${encodeURIComponent(id)}`, { signal }));
    const doubt = status === 'pending' && isUnknownId(id) ? '; this ID could not be checked' : '';
    return html`<div class="item"><span><b>${projectName(id)}</b>
        <span class="mut">${ANSWERS[status]}${doubt}</span></span>
      ${mayNow('delete_member', image) ? smallButton('Stop sharing', stop) : nothing}</div>`;
  };
  const open = html`<p>Everybody can use it already. Sharing makes it visible to the chosen projects alone.</p>`;
  const former = () => form.former.map(projectName).join(', ');
  const before = () =>
    note(`It was shared before. If you share it again, these projects get it back too: ${former()}.`);
  const accept = html`<p>The other side accepts it on its page Images, or with this command:</p>
    ${command(`openstack image set --accept ${image.id}`)}`;
  const members = () =>
    form.members.length ? [form.members.map(row), accept] : html`<p class="mut">It has no members.</p>`;
  const body = () => html`${['public', 'community'].includes(image.visibility) ? open : nothing}
    ${form.former.length ? before() : nothing}
    ${formFor(submit, [chooser.field(), submitButton('Share')], 'inline')}
    ${chooser.warning()}${form.members ? members() : form.error ? nothing : READING}`;
  show(`Share ${nameOf(image)}`, body, { form, done: true });
  workIn(form, read);
}

// ---- the owner --------------------------------------------------------------------------------

export function changeOwner(image) {
  const chooser = projectChooser('owner', image.owner);
  const loss = image.owner ? ` The project ${ownerOf(image)} loses these rights.` : '';
  const anyway = html`<label class="tick"><input type="checkbox" name="anyway" /> Use this ID all the same</label>`;
  ask({
    title: `Change the owner of ${nameOf(image)}`,
    text: () => html`<p>The new owner can change and delete the image,
        and it counts toward that project’s quota.${loss}</p>
      ${chooser.field()}${chooser.warning()}${chooser.warning() === nothing ? nothing : anyway}`,
    yes: 'Change owner',
    run: async (typed, signal) => {
      const id = await chooser.id(typed.owner);
      if (isUnknownId(id) && !typed.anyway) {
        throw new Failure('No project with this ID was found, so nothing was changed.', {
          help: 'Correct or confirm it.',
        });
      }
      await setField(image.id, 'owner', id, signal);
      say('The owner is changed');
      await reread([image.id]);
    },
  });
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

export function links(image) {
  const path = `/v1/images/${image.id}/links`;
  const form = { links: null, made: null };
  const read = async () => (form.links = (await readList(path, 'links')).items);
  const run = (change) => workIn(form, (signal) => change({ signal, ms: 20000 }).then(read));
  const create = async ({ seconds }) => {
    const body = { seconds: Number(seconds) };
    const work = async (signal) => (form.made = await call('POST', path, { body, signal, ms: 20000 }));
    await ((await workIn(form, work, newLink)) && workIn(form, read));
  };
  const revoke = (link) =>
    run(async (options) => {
      await call('DELETE', `${path}/${link.id}`, options);
      form.made = link.id === form.made?.id ? null : form.made;
    });
  const row = (link) => html`<div class="item"><span><span class="mono">${endOf(link)}</span>
      by <b>${makerOf(link)}</b>, expires at ${moment(link.expires_at)}
      ${link.works === false ? html`<span class="mut">It does not work at present.</span>` : nothing}</span>
    ${button('Revoke', () => revoke(link), { look: 'btn sm', disabled: form.busy })}</div>`;
  const life = labelled('Valid for', html`<select name="seconds">${options(LIVES, 3600)}</select>`);
  const creation = () => html`<p>Anybody who has a link can download this image without logging in.
      Use one for tools that only take a URL, such as Proxmox, iPXE or a BMC.</p>
    ${formFor(create, [life, submitButton('Create link', { disabled: form.busy })], 'inline')}`;
  const resting = html`<p>The links of a deactivated image work again when it is reactivated,
    unless you revoke them.</p>`;
  const list = () => (form.links.length ? form.links.map(row) : html`<p class="mut">It has no links.</p>`);
  const body = () => html`${image.status === 'active' ? creation() : resting}
    ${form.made ? newLink(form.made) : nothing}${form.links ? list() : form.error ? nothing : READING}`;
  show(`Links to ${nameOf(image)}`, body, { form, done: true });
  workIn(form, read);
}
