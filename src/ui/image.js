// One image: the panel beside the list, and what can be done to images.
import { Failure, call, directory, each, isAdmin, lastTask, patch, projectName, session, site } from './api.js';
import { ask, attempt, breakable, bytes, copyButton, count, dayAndHour, html, labelled, menu, nothing, open, problem, say, span, update } from './ui.js';
import { actions, copiesOf, mayRetry, states, tiles, visibilityOf } from './images.js';
import { conditionOf, filter, find, forget, isShelved, isVolumeSnapshot, kindOf, nameOf, now, ownerOf, readAbout, readDelay, refresh } from './list.js';
import { may, mayBe, mayNow } from './rights.js';
import { FORMATS, retryImport } from './add.js';
import { asText, edit, propertiesOf } from './editor.js';
import { novaWarnings } from './nova.js';
import { checkUnchanged, listOf, previewOf } from './preview.js';
import { links, projectId, share } from './share.js';
import { importReport } from './unpack.js';

export { links, share };

// ---- changes ----------------------------------------------------------------------------------

const set = (id, key, value) => patch(id, [{ op: 'replace', path: `/${key}`, value }]);

async function changed(text) {
  say(text);
  shown.id = ''; // the panel reads it again
  await refresh();
}

/** The same change of several images; what fails is said, and the others are done. */
async function all(images, change, text) {
  const failed = [];
  await each(images, async (image, n) => {
    await change(image).catch((reason) => failed.push([image, reason]));
    if (n % 50 === 49) {
      say(`${n + 1} of ${images.length} ${text}`);
    }
  });
  await changed(`${count(images.length - failed.length, 'image')} ${text}`);
  if (failed.length) {
    const [image, reason] = failed[0];
    throw Object.assign(reason, { message: `${nameOf(image)}: ${reason.message}${failed.length > 1 ? ` (and ${failed.length - 1} more)` : ''}` });
  }
}

const what = (images) => (images.length === 1 ? nameOf(images[0]) : count(images.length, 'image'));

// ---- deleting ---------------------------------------------------------------------------------

const sharedWarning = (images) =>
  now.sharesBlocks && images.some((i) => i.instance_uuid) ? html`<p>Snapshots of one server share their blocks, so only those that no other snapshot uses become free.</p>` : nothing;

/** Returns a view of how much space becomes free. Only administrators learn that, and the question does not wait for it. */
function freedSpace(images, afterPurge) {
  if (!isAdmin()) {
    return () => sharedWarning(images);
  }
  let text = 'Counting the disk space that this frees…';
  call('POST', '/v1/space/preview', { body: { images: images.map((i) => i.id) }, quiet: true, ms: 8000 })
    .then((reply) => reply.freed_bytes, () => null)
    .then((freed) => {
      text = freed === null ? 'How much disk space this frees is unknown.' : `This frees about ${bytes(freed)} for each replica${afterPurge && freed ? ', but only after a purge' : ''}.`;
      update();
    });
  return () => html`<p role="status">${text}</p>`;
}

const novaNotAsked = (images) =>
  html`<p>Nova was not asked whether servers use ${images.length === 1 ? 'it' : 'them'}. ${isAdmin() ? 'Find' : 'An administrator can find'} that out with
    <code>tessera image ${images.length === 1 ? `servers ${images[0].id}` : `list --unused${filter.list === 'deleted' ? ' --deleted' : ''}`}</code>.</p>`;

function serverWarning(image) {
  const text = isShelved(image)
    ? 'This is probably the only disk of a shelved server, which cannot be unshelved without it. Nova deletes it when the server is unshelved or deleted.'
    : isVolumeSnapshot(image) && 'This is the snapshot of a server on volumes, and not a template. Its data stays in Cinder, as snapshots of those volumes.';
  return text ? html`<div class="note er"><p>${text}</p></div>` : nothing;
}

const snapshotsLeftOut = (n) => count(n, 'snapshot is left out, because it', 'snapshots are left out, because each');

/** What the deletion of a selection leaves out, and how it says so. Whoever chooses the kind Images means templates. */
const SPARED = [
  { fits: (i) => i.protected, why: (n) => `${count(n, 'protected image is', 'protected images are')} not deleted.` },
  { fits: isShelved, why: (n) => `${snapshotsLeftOut(n)} is the only disk of a shelved server. If that server is gone, use the menu of the snapshot’s row.` },
  { fits: (i) => filter.kind === 'images' && isVolumeSnapshot(i), why: (n) => `${snapshotsLeftOut(n)} belongs to a server on volumes, and is not a template. To delete such a snapshot, select it under All.` },
];

/** Asks question(images, remark) about a selection, without what is spared. */
function askSparing(selected, question) {
  const ruleFor = (image) => SPARED.find((rule) => rule.fits(image));
  const images = selected.filter((i) => !ruleFor(i));
  const remark = SPARED.map((rule) => {
    const spared = selected.filter((i) => ruleFor(i) === rule);
    return spared.length ? html`<div class="note spared"><p>${rule.why(spared.length)}</p>${listOf(spared, 'Images that are left out')}</div>` : nothing;
  });
  if (images.length) {
    question(images, remark);
  } else {
    open((close) => html`<header><h1>Nothing to delete</h1></header><div class="in">${remark}</div><footer><span class="sp"></span><button class="btn pri" @click=${close}>Close</button></footer>`);
  }
}

async function deleteAll(images, deleteOne, text) {
  const { list } = filter;
  const gone = [];
  const one = (i) => deleteOne(i).then(() => gone.push(i.id), (error) => (error.status === 404 ? gone.push(i.id) : Promise.reject(error)));
  await all(images, one, text).finally(() => list === filter.list && forget(gone));
  if (images.some((i) => location.hash === `#/images/${i.id}`)) {
    location.hash = '#/images';
  }
}

/** The question has promised that the images can be undeleted for so long. */
async function checkDelay(promised) {
  await readDelay();
  if (now.deleteDelay < promised) {
    throw new Failure(`Deleted images are no longer kept for ${span(promised)}, so nothing was deleted.`, { help: 'Cancel, and decide again.' });
  }
}

function askToDelete(images, remark, then = () => {}) {
  const delay = now.deleteDelay;
  const undoable = delay > 0 && images.every((i) => ['active', 'deactivated'].includes(i.status));
  const it = images.length === 1 ? 'it' : 'them';
  const fate = undoable ? `You can undelete ${it} for ${span(delay)}. Until then,` : 'The data is lost on all hosts, and';
  const freed = freedSpace(images, undoable);
  const preview = previewOf(images);
  ask({
    title: `Delete ${what(images)}?`,
    text: () => html`${remark}<p>${fate} no new VM can start from ${it}. ${images.some(isShelved) ? '' : 'VMs keep running, but cannot be rebuilt or rescued from a deleted image.'}</p>${novaNotAsked(images)}${freed()}${preview}`,
    yes: 'Delete',
    bad: true,
    run: async () => {
      if (undoable) {
        await checkDelay(delay);
      }
      await deleteAll(images, (i) => checkUnchanged(i).then(() => call('DELETE', `/v2/images/${i.id}`)), 'deleted');
      then();
    },
  });
}

function askToPurge(images, remark, then = () => {}) {
  const freed = freedSpace(images, false);
  const preview = previewOf(images);
  ask({
    title: `Purge ${what(images)}?`,
    text: () => html`${remark}<p>The data is lost on all hosts, and can no longer be undeleted.</p>${novaNotAsked(images)}${freed()}${preview}`,
    yes: 'Purge',
    bad: true,
    run: () => deleteAll(images, (i) => call('DELETE', `/v1/deleted-images/${i.id}`), 'purged').then(then),
  });
}

export const remove = (image) => askToDelete([image], serverWarning(image));
export const purge = (image) => askToPurge([image], serverWarning(image));
export const removeSelected = (selected, then) => askSparing(selected, (images, remark) => askToDelete(images, remark, then));
export const purgeSelected = (selected, then) => askSparing(selected, (images, remark) => askToPurge(images, remark, then));

export function undelete(images, then = () => {}) {
  const run = () => all(images, (i) => call('POST', `/v1/deleted-images/${i.id}/undelete`, { ms: 20000 }), 'undeleted').then(then);
  if (images.length === 1) {
    attempt(run);
  } else {
    ask({ title: `Undelete ${what(images)}?`, text: html`<p>Whoever could use them before can use them again.</p>${previewOf(images)}`, yes: 'Undelete', run });
  }
}

// ---- other changes ----------------------------------------------------------------------------

export function deactivate(images, then = () => {}) {
  ask({
    title: `Deactivate ${what(images)}?`,
    text: html`<p>No new VM can start from it, and nobody but administrators can download it. Running VMs are not affected. You can reactivate it at any time.</p>${images.length > 1 ? previewOf(images) : nothing}`,
    yes: 'Deactivate',
    run: () => all(images, (i) => call('POST', `/v2/images/${i.id}/actions/deactivate`), 'deactivated').then(then),
  });
}

const simply = (run, text) => attempt(() => run().then(() => changed(text)));

export const activate = (image) => simply(() => call('POST', `/v2/images/${image.id}/actions/reactivate`), 'Reactivated');
export const protect = (image) => simply(() => set(image.id, 'protected', !image.protected), image.protected ? 'It can be deleted now' : 'Protected');

const audiences = {
  private: 'Private: this project alone',
  shared: 'Shared: projects that you choose',
  community: 'Community: everybody who asks for it',
  public: 'Public: in everybody’s list',
};

/** If the images differ, nothing is chosen at first. Otherwise a stray Enter would give all of them the visibility of one. */
export function visibility(images, then = () => {}) {
  const preview = previewOf(images);
  const choice = ([value, words]) =>
    mayBe(value, images) ? html`<p><label><input type="radio" name="wanted" value=${value} required ?checked=${images.every((i) => i.visibility === value)} /> ${words}${value === 'shared' ? ', or chose earlier' : ''}</label></p>` : nothing;
  ask({
    title: `Who may use ${what(images)}?`,
    text: () => html`${Object.entries(audiences).map(choice)}${preview}`,
    yes: 'Change',
    run: ({ wanted }) => all(images, (i) => checkUnchanged(i, { visibility: wanted }).then(() => set(i.id, 'visibility', wanted)), 'changed').then(then),
  });
}

function changeOwner(image) {
  const known = [...directory.projects.values()];
  ask({
    title: `Change the owner of ${nameOf(image)}`,
    text: html`<p>The new owner can change and delete the image, and it counts toward that project’s quota.${image.owner ? ` The project ${ownerOf(image)} loses these rights.` : ''}</p>
      ${labelled('Project', html`<input name="owner" list="owners" required autofocus autocomplete="off" placeholder=${known.length ? 'Name or ID' : 'ID of the project'} />`)}
      <datalist id="owners">${known.map((p) => html`<option value=${p.name}></option>`)}</datalist>`,
    yes: 'Change owner',
    run: ({ owner }) => set(image.id, 'owner', projectId(owner.trim(), [...directory.projects.values()])).then(() => changed('The owner is changed')),
  });
}

const owner = (i) => html`${i.owner ? ownerOf(i) : 'No project'}
  ${isAdmin() && mayNow('change_owner', i) ? html`<button class="link" aria-label="Change the owner" @click=${() => changeOwner(i)}>Change…</button>` : nothing}`;

export const unhide = (image) => simply(() => set(image.id, 'os_hidden', false).then(() => filter.list === 'hidden' && forget([image.id])), `${nameOf(image)} is no longer hidden`);

export async function download(image) {
  await simply(async () => {
    // The browser's own download: it writes to disk, and can go on after a break.
    const link = document.createElement('a');
    link.href = site() + (await call('POST', `/v1/images/${image.id}/ticket`)).url;
    link.download = '';
    link.click();
  }, 'The download begins');
}

// ---- the panel --------------------------------------------------------------------------------

const shown = { id: '', stamp: undefined, image: null, error: null, members: [], failure: null, ceph: null };

/** Why the image has no data. An upload's failure is the newer one. A host of an older version only has the tasks. */
const failureOf = (image) =>
  readAbout(image)
    .catch(() => lastTask(image.id).then((task) => ({ import_failure: task?.status === 'failure' && task.message })))
    .then((about) => (about.upload_failure ? `The upload failed: ${about.upload_failure}` : about.import_failure && `The import failed: ${about.import_failure}`))
    .catch(() => null);

let cephTimer = 0;

/** Whether the image is in the Ceph pool. A new copy there does not change the image, so this asks again while it is being made. */
async function readCeph(id) {
  const { stores } = await call('GET', '/v2/info/stores', { quiet: true });
  if (stores.some((store) => store.id === 'ceph') && location.hash.endsWith(id)) {
    const ceph = await call('GET', `/v1/ceph/images/${id}`, { quiet: true });
    if (shown.id === id) {
      shown.ceph = { ...ceph, id };
      clearTimeout(cephTimer);
      cephTimer = ['waiting', 'writing', 'posted'].includes(ceph.state) && setTimeout(() => readCeph(id).catch(() => {}), 3000);
      update();
    }
  }
}

async function load(id) {
  Object.assign(shown, { id, image: find(id) ?? (shown.image?.id === id ? shown.image : null), error: null });
  try {
    const image = await call('GET', `/v2/images/${id}`);
    const [members, failure] = await Promise.all([
      image.visibility === 'shared' && image.owner === session.project?.id ? call('GET', `/v2/images/${id}/members`).then((m) => m.members) : [],
      failureOf(image),
      readCeph(id).catch(() => {}), // the panel works without it
    ]);
    if (shown.id === id) {
      Object.assign(shown, { image, members, failure });
    }
  } catch (error) {
    shown.error = error.status === 404 ? Object.assign(error, { message: 'This image does not exist any more, or you may not see it.', help: 'The list shows what is there.' }) : error;
  }
  update();
}

/** The list tells when the image was changed or deleted elsewhere. */
function isOld(id) {
  const stampOf = (image) => image && `${image.updated_at} ${conditionOf(image)}`; // the time has whole seconds
  const stamp = stampOf(find(id));
  const old = stamp !== shown.stamp && stamp !== stampOf(shown.image);
  shown.stamp = stamp;
  return old;
}

const fact = (label, value) => (value || value === 0 ? html`<dt>${label}</dt><dd>${value}</dd>` : nothing);
const code = (value, what) => html`<span class="mono">${value}</span> ${copyButton(value, what, 'link')}`;

const inCeph = (c) => `${['ready', 'posted'].includes(c.state) ? 'In the pool.' : 'Not in the pool.'} ${c.reason ?? ''}`;

const facts = (i) => html`<dl class="facts">
  ${fact('Status', states[conditionOf(i)]?.[0] ?? i.status)}${fact('Visible to', visibilityOf(i) === 'Not shared' ? 'Its project alone, until it is shared' : audiences[i.visibility])} ${fact('ID', code(i.id, 'ID'))}
  ${fact('Owner', owner(i))}
  ${fact('Format', [i.disk_format, i.container_format !== 'bare' && i.container_format].filter(Boolean).join(' in '))} ${fact('Size', i.size !== null && bytes(i.size))}
  ${fact('Virtual size', i.virtual_size && bytes(i.virtual_size))}${fact('Minimum disk', i.min_disk ? `${i.min_disk} GiB` : '')}${fact('Minimum RAM', i.min_ram ? `${i.min_ram} MiB` : '')}
  ${fact('Replicas', copiesOf(i.id) && html`${tiles(i)} ${Object.keys(copiesOf(i.id)).join(', ')}`)} ${fact('VM', i.instance_uuid && html`<span class="mono">${i.instance_uuid}</span>`)}
  ${fact('Ceph', shown.ceph?.id === i.id && inCeph(shown.ceph))}
  ${fact('Created', dayAndHour(i.created_at))}${fact('Changed', dayAndHour(i.updated_at))}${fact('Hidden', i.os_hidden && 'Lists leave it out')}${fact('Protected', i.protected && 'It cannot be deleted')} ${fact('MD5', i.checksum && code(i.checksum, 'MD5'))}
  ${fact(i.os_hash_algo?.toUpperCase() ?? '', i.os_hash_value && code(i.os_hash_value, 'hash'))}
</dl>`;

/** The host checks the data before it accepts the format. */
function formatButton(i) {
  const format = FORMATS.find((name) => name === i.tessera_data_is);
  const run = () => simply(() => call('PUT', `/v1/images/${i.id}/format`, { body: { disk_format: format }, ms: 600000 }), `The format is now ${format}`);
  return format && mayNow('modify_image', i) ? html`<button class="btn sm" @click=${run}>Set format to ${format}</button>` : nothing;
}

const flaws = (i) => [
  conditionOf(i) === 'data_lost' && html`<div class="note er"><p>No host has all of this image’s data, so downloads fail. An administrator can restore it from a backup.${kindOf(i) === 'images' ? ' Uploading the same file as another image mends it too.' : ''}</p></div>`,
  conditionOf(i) === 'unavailable' && html`<div class="note er"><p>This image cannot be downloaded at present, because the hosts or disks with its data are out of service. Keep it until an administrator has brought them back.</p></div>`,
  i.tessera_data_is && html`<div class="note er"><p>The data is ${i.tessera_data_is}, and not a raw disk. No guest can boot it.</p>${formatButton(i)}</div>`,
  i.tessera_missing_bytes > 0 && html`<div class="note er"><p>The data is shorter than its own tables say: at least ${bytes(Number(i.tessera_missing_bytes))} are missing at its end.</p></div>`,
  i.tessera_unbootable && html`<div class="note er"><p>The image may not boot: ${i.tessera_unbootable}.</p></div>`,
].filter(Boolean);

const more = (i) => [...(mayNow('modify_image', i) ? [['Visibility…', () => visibility([i])]] : []), ...actions(i).filter(([text]) => !/Download|Share|Link|Retry/.test(String(text)))];

const panelWarnings = novaWarnings();

function details(i) {
  const properties = propertiesOf(i);
  const report = kindOf(i) === 'images' && importReport(i); // Nova copies the properties of the VM's image
  return html`<h1 dir="auto">${breakable(nameOf(i))}</h1>
    <div class="do">
      ${i.status === 'active' && may('download_image', i) ? html`<button class="btn pri" @click=${() => download(i)}>Download</button>` : nothing}
      ${i.status === 'active' && mayNow('download_image', i) ? html`<button class="btn" @click=${() => links(i)}>Link…</button>` : nothing}
      ${mayRetry(i) ? html`<button class="btn pri" @click=${() => retryImport(i)}>Retry import…</button>` : nothing}
      ${mayNow('add_member', i) ? html`<button class="btn" @click=${() => share(i)}>Share…</button>` : nothing}
      ${mayNow('modify_image', i) ? html`<button class="btn" @click=${() => edit(i, () => changed('Saved'))}>Edit…</button>` : nothing}
      ${more(i).length ? menu('More actions', () => more(i)) : nothing}
    </div>
    ${i.status === 'queued' && shown.failure ? html`<div class="note er"><p>${shown.failure}</p></div>` : nothing}${flaws(i)}${panelWarnings(properties)}${facts(i)}
    ${report ? html`<section><h2>Import</h2>${report}</section>` : nothing}
    ${i.tags.length ? html`<section><h2>Tags</h2>${i.tags.map((t) => html`<span class="tag">${t}</span>`)}</section>` : nothing}
    ${properties.length ? html`<section><h2>Properties</h2><dl class="facts props">${properties.map(([k, v]) => html`<dt>${breakable(k)}</dt><dd>${asText(v)}</dd>`)}</dl></section>` : nothing}
    ${shown.members.length ? html`<section><h2>Shared with</h2>${shown.members.map((m) => html`<span class="tag">${projectName(m.member_id)}: ${m.status}</span>`)}</section>` : nothing}`;
}

/** The panel of that image; nothing without one. */
export function view(id) {
  if (!id) {
    shown.id = '';
    return nothing;
  }
  if (isOld(id) || shown.id !== id) {
    load(id);
  }
  return html`<aside class="panel" aria-label="Image" tabindex="-1">
    <div class="marked"><span class="mut">Image</span><span class="sp"></span><a class="btn sm" href="#/images">Close</a></div>
    ${problem(shown.error)}${shown.image && shown.error?.status !== 404 ? details(shown.image) : nothing}
  </aside>`;
}
