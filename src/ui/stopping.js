// Stopping a host for a while or for good, by the steps of docs/hosts.md.
import { call, lost } from './api.js';
import { button } from './button.js';
import { ask, attempt, show, workIn } from './dialog.js';
import { reworded } from './failure.js';
import { callWhenChecked, hostPath, removeHost } from './hosts.js';
import { onForget } from './session.js';
import { health, refreshHealth } from './status.js';
import { command, html, note, nothing, problem, update } from './ui.js';
import { bytes, count } from './words.js';
import { Stopped, every, optional } from './work.js';

const isUp = (name) => health.status?.hosts.find((h) => h.name === name)?.state === 'up';

// ---- whether the cluster can do without a host ------------------------------------------------

/** What would stop working without the host. */
const missed = (check) =>
  [
    check.separate_hosts.length > 0 && 'the separate cluster in which it runs may lose images',
    !check.majority && 'images cannot be changed',
    !check.address && 'no host holds the virtual IP',
    check.unfit,
    check.too_few_copies && 'uploads are refused because of strict_write_replicas',
    check.images_unavailable > 0 && `${count(check.images_unavailable, 'image')} cannot be downloaded`,
    check.orphans > 0 && `the orphaned data of ${count(check.orphans, 'image')} is on no host`,
    check.images_at_risk > 0 && `${count(check.images_at_risk, 'image is', 'images are')} on one host only`,
  ].filter(Boolean);

const withoutIt = (check) => (missed(check).length ? `Without it, ${missed(check).join('; ')}.` : '');
const verdictOf = (name, check) => `${name} ${check.ok ? 'may' : 'must not'} be stopped. ${withoutIt(check)}`;

const RENEW_AFTER = 5000; // ms
const HOLDS_FOR = 30000; // ms; a tab that was hidden has renewed nothing

/** What the status says now about all that an answer of ok-to-stop depends on. */
function situation() {
  const s = health.status;
  const hosts = s?.hosts.map((h) => [h.name, h.state, h.raft_role, h.maintenance, h.drain]);
  return JSON.stringify([!!(lost || health.error), s?.ready, hosts, s?.warnings.map((w) => [w.code, w.host])]);
}

const isCurrent = (answer, ms) => answer.situation === situation() && Date.now() - answer.at < ms;

/** The hosts' last answer, but only while the status is the one for which they gave it. */
const checkOf = (answer) => (isCurrent(answer, HOLDS_FOR) ? answer.check : null);

/** Asks ok-to-stop unless `answer` is recent, and leaves {check, error} there. */
async function askToStop(name, answer, signal) {
  if (isCurrent(answer, RENEW_AFTER)) {
    return;
  }
  const asked = situation();
  const got = await callWhenChecked('GET', hostPath(name, '/ok-to-stop'), answer, signal).then(
    (check) => ({ check, error: null }),
    (error) => ({ check: null, error: error instanceof Stopped ? null : error }),
  );
  Object.assign(answer, got, { situation: asked, at: Date.now() });
  update();
}

/** `afterYes` is a sentence that follows a yes. */
function stopAnswer(name, answer, afterYes = '') {
  const { error, checking } = answer;
  const check = checkOf(answer);
  if (error) {
    return problem(reworded(error, `It is not known whether ${name} may be stopped. ${error.message}`));
  }
  const waiting = checking ? 'The other hosts are still checking their replicas…' : 'Asking whether it may be stopped…';
  return check && !check.ok
    ? note(verdictOf(name, check), 'er')
    : html`<p role="status">${check ? `${verdictOf(name, check)} ${afterYes}` : waiting}</p>`;
}

// ---- maintenance ------------------------------------------------------------------------------

const setMaintenance = (name, maintenance) =>
  call('PATCH', hostPath(name), { body: { maintenance } }).then(refreshHealth);
export const endMaintenance = (name) => attempt(() => setMaintenance(name, false));

/** For a host in maintenance. The answer is renewed while the dialog is open. */
export function showStopCheck(name) {
  const [form, answer] = [{}, {}];
  let end = () => {};
  const buttons = (close) =>
    button('End maintenance', () => (close(), endMaintenance(name)));
  show(`May ${name} be stopped?`, () => stopAnswer(name, answer), { form, buttons, closed: () => end() });
  end = every(1000, () => askToStop(name, answer, form.signal));
}

/** A yes reserves nothing, but hosts in maintenance count as stopped. So only an answer given meanwhile counts. */
const begunHere = new Map(); // host -> the answer
onForget(() => begunHere.clear());

const inMaintenance = (name) => health.status?.hosts.some((h) => h.name === name && h.maintenance);
const waitingToStop = () => [...begunHere].filter(([name]) => inMaintenance(name) && isUp(name));

export const renewStopAnswers = () => Promise.all(waitingToStop().map(([name, answer]) => askToStop(name, answer)));

/** For each running host whose maintenance this page has begun. */
export const stopAnswers = () =>
  waitingToStop().map(([name, answer]) => stopAnswer(name, answer, 'End its maintenance when it is back.'));

export function beginMaintenance(name) {
  const [form, answer] = [{}, {}];
  ask({
    title: `Put ${name} into maintenance?`,
    text: () => html`${stopAnswer(name, answer)}
      <p>Clients and the admin endpoint go to other hosts, and nothing is copied in its place.
        The page then asks again whether it may be stopped. Wait for that answer.</p>`,
    yes: 'Begin maintenance',
    form,
    run: async () => {
      await setMaintenance(name, true);
      begunHere.set(name, {});
    },
  });
  form.signal.addEventListener('abort', every(1000, () => askToStop(name, answer, form.signal)));
}

// ---- draining and retiring --------------------------------------------------------------------

let drained = new Set(); // the names of the hosts whose drain has ended

/** The status only says that a drain was begun. */
export async function readDrains() {
  const names = health.status?.hosts.filter((h) => h.drain).map((h) => h.name) ?? [];
  const plans = await Promise.all(names.map((name) => optional(call('GET', hostPath(name, '/drain')))));
  drained = new Set(names.filter((name, n) => plans[n]?.empty));
  update();
}

export const drainState = (h) => (h.drain ? (drained.has(h.name) ? 'Drained' : 'Draining') : null);

function obstacles({ waits_for: hosts = [], images_without_room: crowded }) {
  return [
    hosts.length && `The drain cannot end until these hosts are up and not in maintenance: ${hosts.join(', ')}.`,
    crowded && `The other hosts have no room for ${count(crowded, 'image')}: add a disk or a host.`,
  ].map((text) => (text ? html`<p>${text}</p>` : nothing));
}

function planOf(p) {
  const fewer = `Images will then have ${count(p.replicas_then, 'replica')}, not ${p.replicas}.`;
  return html`<p>To drain it, ${count(p.copies, 'replica')} (${bytes(p.bytes)}) ${p.copies === 1 ? 'is' : 'are'} made
      on the other hosts, which have ${bytes(p.room_bytes)} free. Images can be used meanwhile.</p>
    ${p.replicas_then < p.replicas ? html`<p>${fewer}</p>` : nothing}${obstacles(p)}`;
}

const progressOf = (p, most) => html`<p role="status">${count(p.images_left, 'image')} left, ${bytes(p.bytes_left)}.
    This continues when the page is closed.</p>
  <progress class="wide" max=${most || 1} .value=${most - p.bytes_left} aria-label="drained"></progress>
  ${obstacles(p)}`;

const removableRunning = (p) => p.empty && p.may_remove && !p.majority;

function needed(p) {
  const loss = p.majority ? (p.unfit ?? 'no host would hold the virtual IP') : 'the cluster would lose its quorum';
  const advice = removableRunning(p) ? 'Remove it while it runs.' : 'First fix what the health page shows.';
  return html`<p>No image needs it any more, but without it ${loss}. ${advice}</p>`;
}

function orphans(p) {
  const sole = html`No other host has the data of ${count(p.orphans, 'image')} (${bytes(p.orphan_bytes ?? 0)}) that the
    cluster does not know. Before you give up this disk, keep the data with <code>tessera orphans --recover</code>.`;
  const loose = html`The host keeps ${count(p.orphan_chunks, 'chunk')} of no known image, so its disk may still be
    needed. <code>tessera orphans</code> shows them.`;
  return [p.orphans > 0 ? note(sole) : nothing, p.orphan_chunks > 0 ? note(loose) : nothing];
}

/** The hosts refuse to remove one that runs, so its stop comes first. */
const lastSteps = (name, answer) => html`<p>No image needs it any more.</p>${stopAnswer(name, answer)}
  ${checkOf(answer)?.ok ? stopStep(name) : nothing}`;

const stopStep = (name) => html`<p>To retire it, run this on ${name}, so that it does not start again:</p>
  ${command('systemctl disable --now tesserad')}
  <p class="mut">As soon as it has stopped, you can remove it here.</p>`;

/** [title, text] of the step at which the retirement is. */
function stepOf(name, { plan, most, answer }) {
  if (!plan?.drain) {
    return [`Drain ${name}?`, plan ? planOf(plan) : nothing];
  }
  if (plan.empty && !isUp(name)) {
    return [`${name} has stopped`, html`<p>No image needs it any more. If it stays away for good, remove it.</p>`];
  }
  if (plan.may_stop) {
    return [`${name} ${checkOf(answer)?.ok ? 'may be switched off' : 'is drained'}`, lastSteps(name, answer)];
  }
  return plan.empty ? [`${name} must keep running`, needed(plan)] : [`${name} is draining`, progressOf(plan, most)];
}

export function drain(name) {
  const form = { plan: null, most: 0, answer: {}, unread: null };
  const read = async () => {
    try {
      form.plan = await call('GET', hostPath(name, '/drain'));
      Object.assign(form, { most: Math.max(form.most, form.plan.bytes_left ?? 0), unread: null });
      update();
      await (form.plan.may_stop && isUp(name) && askToStop(name, form.answer, form.signal));
    } catch (error) {
      form.unread = error;
    }
    update();
  };
  const set = (on) => () =>
    workIn(form, () =>
      call('PATCH', hostPath(name), { body: { drain: on } }).then(() => Promise.all([read(), refreshHealth()])),
    );
  const step = (look, text, run) => button(text, run, { look: `btn ${look}`, disabled: form.busy });
  const buttons = (close) => {
    const { plan } = form;
    const mayRemove = plan?.drain && plan.empty && (!isUp(name) || removableRunning(plan));
    return html`${plan?.drain ? step('', plan.empty ? 'Use it again' : 'Stop draining', set(false)) : nothing}
      ${mayRemove ? step('bad', `Remove ${name}…`, () => (close(), removeHost(name, isUp(name)))) : nothing}
      ${plan && !plan.drain ? step('pri', `Drain ${name}`, set(true)) : nothing}`;
  };
  const body = () => html`${problem(form.unread)}${form.plan ? orphans(form.plan) : nothing}${stepOf(name, form)[1]}`;
  show(() => stepOf(name, form)[0], body, { form, buttons, closed: every(2000, read) });
}
