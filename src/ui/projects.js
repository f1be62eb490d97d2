// Projects with their quotas and what they use. A member sees the own one.
import { Failure, call, directory, each, every, frozen, isAdmin, projectName, readDirectory, session } from './api.js';
import { ask, bones, breakable, bytes, copyButton, count, html, labelled, menu, nothing, number, problem, say, update } from './ui.js';
import { NO_FILTER, setFilter, sums } from './list.js';
import { change } from './users.js';

const now = { list: null, error: null, turns: 1 };
let stop_ = () => {};

const LIMITS = {
  image_size_total: ['Stored images', 'MiB', 'size_bytes'],
  image_stage_total: ['Staged data', 'MiB', 'stage_bytes'],
  image_count_total: ['Number of images', '', 'images'],
  image_count_uploading: ['Uploads at a time', '', 'uploading'],
};

async function ofAll() {
  const counting = call('GET', '/v1/space', { quiet: true, ms: 8000 }).catch(() => null); // an older host lacks it
  await readDirectory();
  const { quotas: set } = await call('GET', '/v1/quotas?owners=true');
  // Deleted projects and those of an external Keystone are known here by their images and quotas only.
  const quotas = new Map(set.map((q) => [q.project_id, q]));
  const space = await counting;
  const taken = new Map(Object.entries(space?.taken_by_project ?? {}));
  const takenBy = (id) => (taken.has(id) ? taken.get(id) : space?.current && id !== 'default' ? 0 : null);
  const known = new Set([...directory.projects.keys(), ...quotas.keys(), ...[...taken.keys()].filter((id) => /^[\w-]{1,64}$/.test(id)), ...(directory.embedded ? [] : sums().owners)]);
  const quotaOf = async (id) => quotas.get(id) ?? (await call('GET', `/v1/quotas/${encodeURIComponent(id)}`)).quota;
  const all = await each([...known], async (id) => ({ id, name: id === 'default' ? 'Default quota' : projectName(id), taken: takenBy(id), ...(await quotaOf(id)) }));
  const room = ({ usage }) => (usage ? usage.size_bytes + usage.stage_bytes : -1);
  return all.sort((a, b) => (b.taken ?? room(b)) - (a.taken ?? room(a)) || room(b) - room(a));
}

async function ofOwn() {
  const { usage } = await call('GET', '/v2/info/usage');
  const get = (key, f) => Object.fromEntries(Object.entries(usage).map(([k, v]) => [f(k), v[key]]));
  const used = get('usage', (k) => LIMITS[k]?.[2] ?? k);
  for (const key of ['size_bytes', 'stage_bytes']) {
    used[key] *= 1048576;
  }
  return [{ id: session.project.id, name: session.project.name, limits: get('limit', (k) => k), usage: used }];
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

/** Quotas count the size of images. This is what they take of the disks, and the bar compares it with the first project. */
const spaceTaken = ({ taken }) =>
  html`<td data-label="Space taken">${taken === null ? '–' : html`<progress class="disk" max=${now.list[0].taken || taken || 1} .value=${taken} aria-hidden="true"></progress><span>${bytes(taken)}</span>`}</td>`;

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
  return Math.ceil(Number(found[1]) * (MIB_IN[found[2]] ?? 1));
}

const limitText = (limit, unit) => (limit < 0 ? 'unlimited' : !unit || !limit ? (limit ?? '') : limit % 1024 ? `${limit}M` : `${limit / 1024}G`);

function edit(project) {
  const fields = Object.entries(LIMITS);
  const before = (key) => `${limitText(project.own?.[key], LIMITS[key][1])}`;
  ask({
    title: project.id === 'default' ? project.name : `Quota of ${project.name}`,
    text: html`<p>Sizes take units, such as 500M or 10G. Leave a field empty for the default, or enter “unlimited”.</p>
      <div class="row">${fields.map(([key, [label]], n) => labelled(label, html`<input name=${key} ?autofocus=${!n} autocomplete="off" .value=${before(key)} />`))}</div>`,
    yes: 'Save',
    run: async (typed) => {
      const edited = fields.filter(([key]) => typed[key] !== before(key)); // somebody else may have changed the others meanwhile
      if (!edited.length) {
        return;
      }
      const limits = Object.fromEntries(edited.map(([key, kind]) => [key, parseLimit(typed[key], kind)]));
      await call('PUT', `/v1/quotas/${encodeURIComponent(project.id)}`, { body: { limits } });
      say('The quota is saved');
      refresh();
    },
  });
}

const nameField = (name = '') => labelled('Name', html`<input name="name" required maxlength="64" autofocus autocomplete="off" .value=${name} />`);

const create = () => ask({ title: 'New project', text: nameField(), yes: 'Create', run: ({ name }) => change('POST', '/projects', { project: { name: name.trim() } }).then(refresh) });

const rename = (p) => ask({ title: `Rename ${p.name}`, text: nameField(p.name), yes: 'Rename', run: ({ name }) => name !== p.name && change('PATCH', `/projects/${p.id}`, { project: { name: name.trim() } }).then(refresh) });

const remove = (p) =>
  ask({
    title: `Delete project ${p.name}?`,
    text: html`<p>Its users lose their roles on it. Images are not deleted with it${p.usage?.images ? `: it owns ${count(p.usage.images, 'image')}, which only administrators can manage afterwards` : ''}.</p>`,
    yes: 'Delete',
    bad: true,
    run: () => change('DELETE', `/projects/${p.id}`).then(refresh),
  });

// ---- the screen -------------------------------------------------------------------------------

const mayChange = () => isAdmin() && !frozen();

const more = (p) => (directory.projects.has(p.id) ? menu(`Actions for ${p.name}`, () => [['Rename…', () => rename(p)], p.id !== session.project?.id && ['Delete…', () => remove(p)]]) : html`<span class="ic-room"></span>`);

const imagesLink = (p) =>
  isAdmin() && p.usage?.images ? html` · <a class="link" href="#/images" aria-label=${`Show the images of ${p.name}`} @click=${() => setFilter({ ...NO_FILTER, list: '', owner: p.id })}>Images</a>` : nothing;

const row = (p) => html`<tr>
  <th scope="row"><b title=${p.name}>${breakable(p.name)}</b><small>${p.id === 'default' ? 'For projects without their own' : html`ID <span class="mono">${p.id}</span> ${copyButton(p.id, `ID of ${p.name}`, 'link')}${imagesLink(p)}`}</small></th>
  ${isAdmin() ? spaceTaken(p) : nothing}${Object.keys(LIMITS).map((key) => use(p, key))}
  <td class="act">${mayChange() ? html`<span class="acts"><button class="btn sm" aria-label=${`Quota of ${p.name}`} @click=${() => edit(p)}>Quota…</button>${more(p)}</span>` : nothing}</td>
</tr>`;

export const view = () => html`<div class="hd"><h1>Projects</h1>${isAdmin() ? html`<span class="mut">Those that take the most disk space come first</span>` : nothing}<span class="sp"></span>${mayChange() && directory.embedded ? html`<button class="btn pri" @click=${create}>New project</button>` : nothing}</div>
  ${now.error?.status || !now.list ? problem(now.error, refresh) : nothing}
  <div class="wrap"><table class="stack projects">
    <thead><tr><th>Project</th>${isAdmin() ? html`<th title="For one replica, with deleted images, and with shared data counted once">Space taken</th>` : nothing}${Object.values(LIMITS).map(([word]) => html`<th>${word}</th>`)}<td></td></tr></thead>
    <tbody>${now.list ? now.list.map(row) : bones(3, ['w3', 'w2', 'w2', 'w2', 'w2', ...(isAdmin() ? ['w2'] : []), 'w1'])}</tbody>
  </table></div>
  ${isAdmin() ? nothing : html`<p class="mut">Other projects need this ID to share images with you.</p>`}`;
