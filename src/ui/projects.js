// Projects with their quotas and what they use. A member sees the own one.
import { formatAddress } from './address.js';
import { call, changeIdentity, frozen, readList } from './api.js';
import { button, smallButton } from './button.js';
import { projectChooser } from './choose.js';
import { ask } from './dialog.js';
import { directory, projectName, readDirectory } from './directory.js';
import { Failure, ifTaken } from './failure.js';
import { nameOf, readQuota } from './list.js';
import { isAdmin, onForget, session } from './session.js';
import { bones, breakable, copyButton, html, labelled, menu, nothing, problem, say, update } from './ui.js';
import { bytes, count, number } from './words.js';
import { each, every, optional, throwIfStopped } from './work.js';

const now = { list: null, error: null, turns: 1, places: new Map() };
let stop_ = () => {};
onForget(() => (now.list = null));

const LIMITS = {
  image_size_total: ['Stored images', 'MiB', 'size_bytes'],
  image_stage_total: ['Staged data', 'MiB', 'stage_bytes'],
  image_count_total: ['Number of images', '', 'images'],
  image_count_uploading: ['Uploads at a time', '', 'uploading'],
};

const quotaOf = async (id) => (await call('GET', `/v1/quotas/${encodeURIComponent(id)}`)).quota;

async function ofAll() {
  const counting = optional(call('GET', '/v1/space', { quiet: true, ms: 8000 }));
  await optional(readDirectory());
  const { quotas: set } = await call('GET', '/v1/quotas?owners=true');
  // Deleted projects and those of an external Keystone are known here by their images and quotas only.
  const quotas = new Map(set.map((q) => [q.project_id, q]));
  const space = await counting;
  const taken = new Map(Object.entries(space?.taken_by_project ?? {}));
  const takenBy = (id) => (taken.has(id) ? taken.get(id) : space?.current && id !== 'default' ? 0 : null);
  const known = new Set([...(directory.embedded ? directory.projects.keys() : []), ...quotas.keys(), ...[...taken.keys()].filter((id) => /^[\w-]{1,64}$/.test(id))]);
  const all = await each([...known], async (id) => ({ id, name: id === 'default' ? 'Default quota' : projectName(id), taken: takenBy(id), ...(quotas.get(id) ?? (await quotaOf(id))) }));
  const room = ({ usage }) => (usage ? usage.size_bytes + usage.stage_bytes : -1);
  return keepPlaces(all.sort((a, b) => (b.taken ?? room(b)) - (a.taken ?? room(a)) || room(b) - room(a)));
}

/** Rows must not move under the pointer, so each keeps the place that it first had on this screen. */
function keepPlaces(projects) {
  const { places } = now;
  projects.filter(({ id }) => !places.has(id)).forEach(({ id }) => places.set(id, places.size));
  return projects.sort((a, b) => places.get(a.id) - places.get(b.id));
}

async function ofOwn() {
  const [quota] = await Promise.all([readQuota(), optional(readDirectory())]);
  return [{ ...quota, id: session.project.id, name: session.project.name }];
}

async function refresh() {
  try {
    now.list = await (isAdmin() ? ofAll() : ofOwn());
    now.error = null;
  } catch (error) {
    now.error = error;
  }
  update();
}

export function start() {
  Object.assign(now, { list: null, places: new Map() });
  stop_ = every(10000, () => (now.list?.length > 100 && now.turns++ % 6 ? null : refresh())); // many are read once a minute
}
export const stop = () => stop_();

function use(project, key) {
  const [label, unit, field] = LIMITS[key];
  const limit = project.limits?.[key] ?? -1;
  const used = project.usage?.[field];
  const word = (n) => (unit ? bytes(n) : number(n));
  const most = unit ? limit * 1048576 : limit;
  if (limit < 0) {
    return html`<td data-label=${label}>${used === undefined || Number.isNaN(used) ? 'no limit' : word(used)}</td>`;
  }
  return html`<td data-label=${label}>${used === undefined ? word(most) : html`<progress class="disk" max=${most || 1} .value=${Math.min(used, most || 1)} aria-hidden="true"></progress><span>${word(used)} of ${word(most)}</span>`}</td>`;
}

/** Quotas count the size of images. This is what they take of the disks, and the bar compares it with the largest project. */
const spaceTaken = ({ taken }, most) =>
  html`<td data-label="Space taken">${taken === null ? '–' : html`<progress class="disk" max=${most} .value=${taken} aria-hidden="true"></progress><span>${bytes(taken)}</span>`}</td>`;

// ---- changes ----------------------------------------------------------------------------------

const MIB_IN = { m: 1, g: 1024, t: 1024 ** 2 };

/** A limit as the API takes it: sizes in MiB, -1 for none, and null for the default. */
function parseLimit(typed, [label, unit]) {
  const text = typed.trim().toLowerCase();
  if (['', '-1', 'unlimited'].includes(text)) {
    return text ? -1 : null;
  }
  const found = (unit ? /^(\d{1,9}(?:\.\d+)?) *(?:([mgt])(?:i?b)?)?$/ : /^(\d{1,12})$/).exec(text);
  if (!found) {
    throw new Failure(`${label}: “${typed}” is not ${unit ? 'a size such as 500M, 10G or 2T' : 'a whole number'}.`);
  }
  if (unit && !found[2] && Number(found[1])) {
    throw new Failure(`${label}: “${typed}” needs a unit, as in ${found[1]}M or ${found[1]}G.`);
  }
  return Math.ceil(Number(found[1]) * (MIB_IN[found[2]] ?? 1));
}

const limitText = (limit, unit) => (limit < 0 ? 'unlimited' : !unit || !limit ? (limit ?? '') : limit % 1024 ? `${limit}M` : `${limit / 1024}G`);

/** The hosts take a quota for any ID. That of a deleted project can only be cleared here. */
async function requireProject({ id, name }, limits) {
  const setsLimit = id !== 'default' && Object.values(limits).some((limit) => limit !== null);
  if (setsLimit && directory.embedded) {
    await readDirectory();
    if (!directory.projects.has(id)) {
      throw new Failure(`The project ${name} no longer exists, so it gets no quota.`);
    }
  }
}

function edit(project) {
  const fields = Object.entries(LIMITS);
  const before = (key) => `${limitText(project.own?.[key], LIMITS[key][1])}`;
  ask({
    title: project.id === 'default' ? project.name : `Quota of ${project.name}`,
    text: html`<p>Sizes need units, such as 500M or 10G. Leave a field empty for the default, or enter “unlimited”.</p>
      <div class="row">${fields.map(([key, [label]], n) => labelled(label, html`<input name=${key} ?autofocus=${!n} autocomplete="off" .value=${before(key)} />`))}</div>`,
    yes: 'Save',
    run: async (typed, signal) => {
      const edited = fields.filter(([key]) => typed[key] !== before(key)); // somebody else may have changed the others meanwhile
      if (!edited.length) {
        return;
      }
      const limits = Object.fromEntries(edited.map(([key, kind]) => [key, parseLimit(typed[key], kind)]));
      await requireProject(project, limits);
      await call('PUT', `/v1/quotas/${encodeURIComponent(project.id)}`, { body: { limits }, signal });
      say('The quota is saved');
      refresh();
    },
  });
}

const nameField = (name = '') => labelled('Name', html`<input name="name" required maxlength="64" autofocus autocomplete="off" .value=${name} />`);

/** An external Keystone may have thousands of projects, so the table has only those with images or a quota. */
function editAnother() {
  const chooser = projectChooser('project');
  ask({
    title: 'Quota of another project',
    text: () => html`${chooser.field()}${chooser.warning()}`,
    yes: 'Continue',
    run: async (typed, signal) => {
      const id = await chooser.id(typed.project);
      const chosen = { id, name: projectName(id), ...(await quotaOf(id)) };
      throwIfStopped(signal);
      setTimeout(() => edit(chosen));
    },
  });
}

const saveName = (method, path, name, signal) =>
  changeIdentity(method, path, { project: { name: name.trim() } }, signal).catch(ifTaken('project', name.trim())).finally(refresh);

const create = () =>
  ask({ title: 'New project', text: nameField(), yes: 'Create', run: ({ name }, signal) => saveName('POST', '/projects', name, signal) });

function rename({ id }) {
  const before = directory.projects.get(id).name;
  const run = ({ name }, signal) => name !== before && saveName('PATCH', `/projects/${id}`, name, signal);
  ask({ title: `Rename ${before}`, text: nameField(before), yes: 'Rename', run });
}

/** The images that the project is a member of, with the hidden ones. */
async function sharedWith({ id }) {
  const path = `/v2/images?visibility=offered:${encodeURIComponent(id)}&member_status=all&limit=1000`;
  const lists = await Promise.all([path, `${path}&os_hidden=true`].map((list) => readList(list, 'images')));
  return lists.flatMap((list) => list.items);
}

/** `images` is missing if they could not be read. */
function endingShares(images) {
  const NAMED = 20;
  if (!images) {
    return html`<p>All shares that it was given end.</p>`;
  }
  const names = images.slice(0, NAMED).map(nameOf).join(', ');
  const more = images.length > NAMED ? `, and ${number(images.length - NAMED)} more` : '';
  return images.length ? html`<p>Its share of ${count(images.length, 'image')} ends: ${names}${more}.</p>` : nothing;
}

async function remove(p) {
  const shared = await optional(sharedWith(p));
  ask({
    title: `Delete project ${p.name}?`,
    text: html`<p>Its users lose their roles on it, and their application credentials for it. Images are not deleted with it${p.usage?.images ? `: it owns ${count(p.usage.images, 'image')}, which only administrators can manage afterwards` : ''}.</p>${endingShares(shared)}`,
    yes: 'Delete',
    bad: true,
    run: (values, signal) => changeIdentity('DELETE', `/projects/${p.id}`, undefined, signal).finally(refresh),
  });
}

// ---- the screen -------------------------------------------------------------------------------

const mayChange = () => isAdmin() && !frozen();

const more = (p) => (directory.embedded && directory.projects.has(p.id) ? menu(`Actions for ${p.name}`, () => [['Rename…', () => rename(p)], p.id !== session.project?.id && ['Delete…', () => remove(p)]]) : html`<span class="ic-room"></span>`);

const imagesLink = (p) =>
  isAdmin() && p.usage?.images ? html` · <a class="link" href=${formatAddress({ screen: 'images', params: { owner: p.id } })} aria-label=${`Show the images of ${p.name}`}>Images</a>` : nothing;

const row = (p, most) => html`<tr>
  <th scope="row"><b title=${p.name}>${breakable(p.name)}</b><small>${p.id === 'default' ? 'For projects without their own' : html`ID <span class="mono">${p.id}</span> ${copyButton(p.id, `ID of ${p.name}`, 'link')}${imagesLink(p)}`}</small></th>
  ${isAdmin() ? spaceTaken(p, most) : nothing}${Object.keys(LIMITS).map((key) => use(p, key))}
  <td class="act">${mayChange() ? html`<span class="acts">${smallButton('Quota…', () => edit(p), `Quota of ${p.name}`)}${more(p)}</span>` : nothing}</td>
</tr>`;

function rows(projects) {
  const most = Math.max(1, ...projects.map((p) => p.taken ?? 0));
  return projects.map((p) => row(p, most));
}

const addition = () =>
  directory.embedded
    ? button('New project', create, { look: 'btn pri' })
    : button('Quota of another project…', editAnother);

export const view = () => html`<div class="hd"><h1>Projects</h1>${isAdmin() ? html`<span class="mut">Those that take the most disk space come first</span>` : nothing}<span class="sp"></span>${mayChange() ? addition() : nothing}</div>
  ${now.error?.status || !now.list ? problem(now.error, refresh) : nothing}
  <div class="wrap"><table class="stack projects">
    <thead><tr><th>Project</th>${isAdmin() ? html`<th title="For one replica, with deleted images, and with shared data counted once">Space taken</th>` : nothing}${Object.values(LIMITS).map(([word]) => html`<th>${word}</th>`)}<td></td></tr></thead>
    <tbody>${now.list ? rows(now.list) : bones(3, ['w3', 'w2', 'w2', 'w2', 'w2', ...(isAdmin() ? ['w2'] : []), 'w1'])}</tbody>
  </table></div>
  ${isAdmin() ? nothing : html`<p class="mut">Other projects need this ID to share images with you.</p>`}`;
