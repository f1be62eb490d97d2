// What operators do to hosts: add, drain, maintenance, remove; and who leads.
import { Failure, call, canMove, every, pause, refreshHealth, site } from './api.js';
import { ask, attempt, bytes, copyButton, count, fail, html, nothing, open, problem, update } from './ui.js';

const path = (name, more = '') => `/v1/hosts/${encodeURIComponent(name)}${more}`;
const up = (h) => h.state === 'up';

// ---- coming and going -------------------------------------------------------------------------

/** The other hosts first read their replicas, which can take longer than one request may wait. */
async function callWhenChecked(method, url, now, dialog) {
  now.checking = false;
  do {
    try {
      return await call(method, url, { ms: 20000 });
    } catch (error) {
      now.checking = error.reason === 'checking';
      if (!now.checking) {
        throw error;
      }
      update();
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
  } while (document.getElementById(dialog)); // closing the dialog ends the attempts
}

/** The hosts refuse to remove one that runs, in this cluster or in a separate one after a split. A drain ends with its own offer. */
export const removable = (h, s) => !up(h) && !runsSeparately(h, s);
export const runsSeparately = (h, s) => s.warnings.some((w) => w.separate_host === h.name);

/** With `running`, the host is removed although it is up. */
export function removeHost(name, running = false) {
  const now = { checking: false };
  ask({
    title: `Remove ${name}?`,
    text: () => html`<p id="removal">Do this when the machine is gone for good. The others make new replicas of what it held. To come back, it joins as a new host.</p>
      ${now.checking ? html`<p role="status">The other hosts are reading their replicas to confirm them.</p>` : nothing}`,
    yes: `Remove ${name}`,
    bad: true,
    run: () => callWhenChecked('DELETE', path(name, running ? '?force=true' : ''), now, 'removal').then(refreshHealth),
  });
}

async function invite(title, purpose, role) {
  const made = { token: '', error: null };
  open(
    (close) => html`<header><h1>${title}</h1></header>
      <div class="in">${problem(made.error)}
        <p>${purpose} Install Tessera and start tesserad on the new machine, then run this there as root. The token works once, for an hour.</p>
        ${made.token ? html`<div class="lab">Command<span class="sp"></span>${copyButton(`tessera cluster join ${made.token}`, 'command')}</div><pre class="whole">tessera cluster join ${made.token}</pre>` : nothing}
      </div>
      <footer><span class="sp"></span><button class="btn pri" @click=${close}>Done</button></footer>`,
    { wide: true },
  );
  await call('POST', '/v1/join-tokens', { body: { role } }).then((t) => (made.token = t.token), (error) => (made.error = error));
  update();
}

export const joinToken = () => invite('Add a host', '', 'image');
export const witnessToken = () => invite('Add a witness', 'A witness votes, but stores no images, so a small machine is enough.', 'witness');

// ---- one of two hosts goes on alone -----------------------------------------------------------

const lacks = (plan) => html`${plan.images_lacking ? html`<div class="note"><p>The data of ${count(plan.images_lacking, 'image')} is missing until ${plan.host} is back.</p></div>` : nothing}
  ${plan.images_unchecked ? html`<div class="note"><p>The disk has not confirmed the data of ${count(plan.images_unchecked, 'image')} in time.</p></div>` : nothing}`;

/** The host restarts in place. Only a new generation that accepts changes proves the takeover. */
async function awaitGeneration(only, before) {
  for (const until = Date.now() + 60000; Date.now() < until; await pause(500)) {
    const s = await call('GET', '/v1/status', { only }).catch(() => null);
    if (s?.ready && s.generation && s.generation.id !== before) {
      return refreshHealth();
    }
  }
  throw new Failure('The host has not completed the takeover.', { help: 'Its log says why.' });
}

/**
 * All calls go to one host, because a takeover on both would split the cluster. They never have
 * accept_loss, so the host refuses unless it has every change.
 */
export function takeOver(s) {
  const only = site();
  const other = s.hosts.find((h) => h.name !== s.answered_by).name;
  const post = (check) => call('POST', '/v1/takeover', { body: { check }, only, ms: 60000 });
  let found = html`<p role="status">Checking that ${other} is silent…</p>`;
  const checked = post(true).then((plan) => (found = lacks(plan)), (error) => (found = html`${problem(error)}`)).then(update);
  ask({
    title: `Let ${s.answered_by} take over?`,
    text: () => html`${found}<p id="takeover">Changes then work again, and ${other} rejoins when it starts. If it is only cut off, there may be two separate clusters.</p>
      <label class="tick"><input type="checkbox" name="off" required> I have made sure that ${other} is switched off, or the status calls it damaged</label>`,
    yes: 'Take over',
    bad: true,
    run: async () => {
      await checked;
      if (document.getElementById('takeover')) { // the dialog may have been canceled meanwhile
        await awaitGeneration(only, (await post(false)).generation);
      }
    },
  });
}

// ---- draining a host --------------------------------------------------------------------------

const awaited = (names, what) => (names?.length ? html`<p>The drain cannot end until these hosts are ${what}: ${names.join(', ')}.</p>` : nothing);

const held = (p) => html`${awaited(p.waits_for, 'up and not in maintenance')}${awaited(p.waits_for_upgrade, 'upgraded')}
  ${p.images_without_room ? html`<p>The other hosts have no room for ${count(p.images_without_room, 'image')}: add a disk or a host.</p>` : nothing}`;

const plan = (p) => html`<p>To drain it, ${count(p.copies, 'replica')} (${bytes(p.bytes)}) ${p.copies === 1 ? 'is' : 'are'} made on the other hosts, which have ${bytes(p.room_bytes)} free. Images can be used meanwhile.</p>
  ${p.replicas_then < p.replicas ? html`<p>With the hosts that are left, images will have ${count(p.replicas_then, 'replica')}, not ${p.replicas}.</p>` : nothing}${held(p)}`;

const left = (p, most) => html`<p role="status">${count(p.images_left, 'image')} left, ${bytes(p.bytes_left)}. This continues when the page is closed.</p>
  <progress class="wide" max=${most || 1} .value=${most - p.bytes_left} aria-label="drained"></progress>${held(p)}`;

const needed = (p) => html`<p>No image needs it any more, but without it ${p.majority ? p.unfit ?? 'no host would hold the virtual IP' : 'the cluster would lose its quorum'}.
  ${!p.majority && p.may_remove ? 'Remove it while it runs.' : 'First fix what the health page shows.'}</p>`;

const looseChunks = (p) => (p?.orphan_chunks > 0 ? html`<div class="note"><p>The host keeps ${count(p.orphan_chunks, 'chunk')} of no known image, so its disk may still be needed. <code>tessera orphans</code> shows them.</p></div>` : nothing);
const soleOrphans = (p) => (p?.orphans > 0 ? html`<div class="note"><p>No other host has the data of ${count(p.orphans, 'image')} (${bytes(p.orphan_bytes)}) that the cluster does not know.
  Before you give up this disk, keep the data with <code>tessera orphans --recover</code>.</p></div>` : nothing);

/** First what it means; then how far it is; at last that the host may be switched off. */
function drain(name) {
  const now = { plan: null, error: null, most: 0, busy: false };
  const read = async () => {
    try {
      now.plan = await call('GET', path(name, '/drain'));
      now.most = Math.max(now.most, now.plan.bytes_left);
      now.error = null;
    } catch (error) {
      now.error = error;
    }
    update();
  };
  const set = (on) => async () => {
    now.busy = true;
    update();
    await call('PATCH', path(name), { body: { drain: on } }).then(read, (error) => fail(now, error));
    now.busy = false;
    refreshHealth();
  };
  const p = () => now.plan;
  open(
    (close) => html`<header><h1>${p()?.may_stop ? `${name} may be switched off` : p()?.empty ? `${name} must keep running` : p()?.drain ? `${name} is draining` : `Drain ${name}?`}</h1></header>
      <div class="in">${problem(now.error)}${soleOrphans(p())}${looseChunks(p())}${!p() ? nothing : p().may_stop ? html`<p>No image needs it any more. If it stays away for good, remove it.</p>` : p().empty ? needed(p()) : p().drain ? left(p(), now.most) : plan(p())}</div>
      <footer>
        ${p()?.drain ? html`<button class="btn" ?disabled=${now.busy} @click=${set(false)}>${p().may_stop || p().empty ? 'Use it again' : 'Stop draining'}</button>` : nothing}
        <span class="sp"></span><button class="btn" @click=${close}>Close</button>
        ${p()?.may_stop || (p()?.may_remove && !p().majority) ? html`<button class="btn bad" @click=${() => (close(), removeHost(name, !p().may_stop))}>Remove ${name}…</button>` : nothing}
        ${p() && !p().drain ? html`<button class="btn pri" ?disabled=${now.busy} @click=${set(true)}>Drain ${name}</button>` : nothing}
      </footer>`,
    { closed: every(2000, read), form: now },
  );
}

export const drainButton = (h) => (canMove && up(h) && h.roles?.includes('image') ? html`<button class="btn sm" aria-label=${`Drain ${h.name}`} @click=${() => drain(h.name)}>${h.drain ? 'Draining…' : 'Drain…'}</button>` : nothing);

// ---- a short stop -----------------------------------------------------------------------------

/** What would stop working without the host. */
function missed(check) {
  const texts = [
    check.separate_hosts?.length > 0 && 'the separate cluster in which it runs may lose images',
    !check.majority && 'images cannot be changed',
    check.address === false && 'no host holds the virtual IP',
    check.unfit,
    check.too_few_copies && 'uploads are refused because of strict_write_replicas',
    check.images_unavailable > 0 && `${count(check.images_unavailable, 'image')} cannot be downloaded`,
    check.orphans > 0 && `the orphaned data of ${count(check.orphans, 'image')} is on no host`,
    check.images_at_risk > 0 && `${count(check.images_at_risk, 'image')} ${check.images_at_risk === 1 ? 'is' : 'are'} on one host only`,
  ].filter(Boolean);
  return texts.length ? html`<div class="note"><p>Without it, ${texts.join('; ')}.</p></div>` : nothing;
}

function rest(name) {
  let check = null;
  const now = { checking: false };
  const waiting = html`<p role="status">The other hosts are still checking their replicas, so it is not known yet whether the cluster can do without it.</p>`;
  callWhenChecked('GET', path(name, '/ok-to-stop'), now, 'maintenance-check').then((c) => ((check = c), update()), update);
  ask({
    title: `Put ${name} into maintenance?`,
    text: () => html`${check ? missed(check) : now.checking ? waiting : nothing}<p id="maintenance-check">Clients and the admin endpoint go to other hosts, and nothing is copied in its place. End the maintenance when it is back.</p>`,
    yes: 'Begin maintenance',
    run: () => setMaintenance(name, true),
  });
}

const setMaintenance = (name, maintenance) => call('PATCH', path(name), { body: { maintenance } }).then(refreshHealth);
export const endMaintenance = (name) => attempt(() => setMaintenance(name, false));

// ---- the menu of a host -----------------------------------------------------------------------

function move(title, text, path, host) {
  ask({ title, text: html`<p>${text}</p>`, yes: 'Move', run: () => call('POST', path, { body: { host } }).then(refreshHealth) });
}

export const actions = (h, s) => [
  up(h) && !h.leader && h.raft_role === 'voter' && ['Make it the leader…', () => move(`Let ${h.name} lead?`, 'Changes wait for a moment; downloads and uploads go on.', '/v1/leader/transfer', h.name)],
  up(h) && s.admin_endpoint?.host !== h.name && ['Move the admin endpoint here…', () => move(`Move the admin endpoint to ${h.name}?`, 'Clients that use the address of the admin endpoint go there.', '/v1/admin-endpoint', h.name)],
  canMove && up(h) && !h.maintenance && ['Maintenance…', () => rest(h.name)],
  h.maintenance && ['End maintenance', () => endMaintenance(h.name)],
  removable(h, s) && ['Remove…', () => removeHost(h.name)],
];
