// Is the library healthy, and if not, what is to be done? One sentence, the hosts' answers, a card for each
// warning, the hosts, what happened, and where the images are.
import { HOME, call, cutOff, homeIsKnown, hosts, lost, newcomers, unreached } from './api.js';
import { button, smallButton } from './button.js';
import { cacheTable, cachesDown, readCaches } from './caches.js';
import { byCard, cards, start as startHosts } from './cards.js';
import { care } from './care.js';
import { charts, readHistory } from './charts.js';
import { directory, readDirectory } from './directory.js';
import { diskTable } from './disks.js';
import { newest, readEvents, row } from './events.js';
import { actions, drainButton, joinToken, witnessToken } from './hosts.js';
import { find, nameOf, now, readFaults, withFault } from './list.js';
import { rereadLogin } from './login.js';
import { isAdmin, session } from './session.js';
import { checklist, unfinished } from './setup.js';
import { clusterSpace, hostSpace } from './space.js';
import { health, places, readPlaces, refreshHealth, takesChanges, trouble } from './status.js';
import { drainState, readDrains, renewStopAnswers, stopAnswers } from './stopping.js';
import { bones, command, html, menu, nothing, problem, update, withCode } from './ui.js';
import { reloadPage } from './upload.js';
import { bytes, cap, count, moment, number, span } from './words.js';
import { every, optional } from './work.js';

const COLUMNS = 150; // of the map; more images share them
const NAMED = 10; // lost images
let stops = [];
let faultsRead = false;
let hasAuthority = null; // until the host was asked. There is none to download where the operator's own certificate answers

/** Administrators have the warnings instead. */
async function readOwnFaults() {
  if (!isAdmin()) {
    await readFaults();
    faultsRead = true;
    update();
  }
}

/** The catalog comes with the token. */
const readCatalog = () => isAdmin() && directory.embedded !== true && optional(readDirectory()).then(() => directory.embedded || rereadLogin());

export function start() {
  hasAuthority = null;
  faultsRead = false;
  stops = [
    every(1000, renewStopAnswers),
    every(2000, () => Promise.all([refreshHealth(), readEvents()])),
    every(5000, readOwnFaults),
    every(5000, readDrains),
    every(10000, readPlaces),
    every(10000, readCaches),
    every(30000, readHistory),
    every(30000, readCatalog),
  ];
}

export function stop() {
  stops.forEach((f) => f());
}

// ---- judging ----------------------------------------------------------------------------------

const up = (h) => h.state === 'up';
const isVoter = (h) => h.raft_role === 'voter';

function sentence(s) {
  const down = s.hosts.filter((h) => !up(h));
  const who = down.length === 1 ? 'One host is down.' : `${count(down.length, 'host')} are down.`;
  if (trouble()) {
    return `${trouble().sentence} ${down.length ? who : ''}`;
  }
  if (down.length) {
    return `The library works. ${who}`;
  }
  if (session.inCatalog === false) {
    return 'The hosts work, but OpenStack clients cannot find them.';
  }
  if (s.warnings.length) {
    return `The library works. ${count(byCard(s).length, 'thing')} to look at.`;
  }
  return cachesDown() ? `The library works. ${count(cachesDown(), 'cache is', 'caches are')} down.` : 'Everything works.';
}

/** What it would cost to lose each host or zone that the cluster cannot do without. */
const costs = (t) => [...t.hosts.map((h) => [h.host, h.crash]), ...t.zones.map((z) => [`zone ${z.zone}`, z.crash])].filter(([, cost]) => !cost.ok);

function canLose(s) {
  if (!s.ready) {
    return ['wa', 'No', 'changes have stopped already'];
  }
  if (!s.tolerance) {
    return ['wa', 'Not known', ''];
  }
  const [name, cost] = costs(s.tolerance)[0] ?? [];
  if (!cost) {
    return ['', 'Yes', 'the others take over automatically'];
  }
  return ['wa', s.tolerance.any_host ? 'Yes, but not a zone' : 'Not yet', `without ${name}, ${cost.text}`];
}

const ACTIONS = { login: 'Log in', download: 'Download images, start VMs', upload: 'Upload images', address: 'Reach the address' };
const LEVELS = { yes: '', partly: 'wa', no: 'er' };

const answers = () =>
  Object.entries(ACTIONS).map(([action, title]) => {
    const { answer, reason } = health.service?.[action] ?? { answer: 'not known', reason: '' };
    return [title, [LEVELS[answer] ?? 'wa', cap(answer), reason]];
  });

const notes = (s) => (s.notes ?? []).map((n) => html`<p class="mut">${withCode(cap(n.text))}.</p>`);

const deleted = (kept) => (kept?.count ? html`<p class="mut">${count(kept.count, 'deleted image')} with ${bytes(kept.bytes)} can still be undeleted.</p>` : nothing);

const CEPH_FACTS = { waiting: 'waiting', posted: 'being read back', failed: 'failed', unsuitable: 'not suitable', removing: 'deleted but still cloned' };

/** The numbers are those of the last run of `tessera ceph sync`. */
function ceph(c) {
  const others = Object.entries(CEPH_FACTS).filter(([fact]) => c[fact]).map(([fact, words]) => `, ${c[fact]} ${words}`);
  const text = Number.isInteger(c.ready) ? `${count(c.ready, 'image')} ready${others.join('')}` : 'its images have not been counted';
  return html`<p class="mut">Ceph pool ${c.pool.split('/').pop()}: ${text}.</p>`;
}

const hostNames = (urls) => urls.map((url) => new URL(url).host).join(', ');

const reloadCard = () =>
  newcomers().length
    ? html`<article class="card iss lo"><h3>Reload this page</h3>
        <p>It was loaded before ${hostNames(newcomers())} was added, so it cannot turn to that address when its own host fails.</p>
        <div class="do">${smallButton('Reload', reloadPage)}</div></article>`
    : nothing;

/** Hosts that run, and that this browser does not reach. They refuse the calls of a page from an address that they do not know. */
function strangers() {
  const urls = unreached.filter((url) => !newcomers().includes(url));
  if (urls.length && hasAuthority === null) {
    hasAuthority = false;
    optional(call('GET', '/ui/ca.pem', { token: null, quiet: true, only: HOME })).then((pem) => ((hasAuthority = !!pem), update()));
  }
  const remedy = homeIsKnown
    ? html`Unless a firewall is in the way, it does not trust their certificates${hasAuthority ? html`: <a class="link" href="ca.pem" download="tessera-ca.pem">download the authority</a>, and install it in the browser` : ''}.`
    : html`The cluster does not know the address of this page. With a tunnel or NAT, that is as expected. If all users open this address, make it the <code>public_endpoint</code>.`;
  return urls.length
    ? html`<article class="card iss lo"><h3>${homeIsKnown ? 'Let this browser trust all hosts' : 'This browser uses one address'}</h3>
        <p>It does not reach ${hostNames(urls)}. Uploads and downloads work without them, but the page cannot turn to them when its own host fails. ${remedy}</p></article>`
    : nothing;
}

const unregistered = () => html`<article class="card iss"><h3>Register the library in Keystone</h3>
  <p>Keystone’s catalog has no image service, so Nova and the OpenStack client cannot find the hosts. Run this on one:</p>
  ${command('tessera keystone register')}</article>`;

function degraded(s) {
  const { degraded: short, total } = s.tolerance?.images ?? {};
  const text = `${number(short)} of ${count(total, 'image')} ${short === 1 ? 'is' : 'are'} short of a replica.`;
  return short > 0 ? html`<p>${text}</p>` : nothing;
}

// ---- what happened ----------------------------------------------------------------------------

/** What becomes of the replicas of a host that is down. A new one needs a source, and a host with room that has none. */
export function prospect(down, s, images) {
  const takers = s.hosts.filter((h) => up(h) && h.roles?.includes('image') && !h.drain && !h.maintenance && h.available_bytes !== 0);
  const held = images.filter((i) => i[down.name]);
  const copied = held.filter((i) => s.hosts.some((h) => up(h) && i[h.name] === 'present') && takers.some((h) => i[h.name] !== 'present'));
  if (!held.length || down.maintenance) {
    return '';
  }
  if (!copied.length) {
    return `No other host can take over the replicas of ${down.name}, so its images lack one until it is back`;
  }
  return `If ${down.name} stays away, the other hosts make new replicas of ${copied.length < held.length ? 'a part of ' : ''}what it held`;
}

function events(s) {
  const down = s.ready ? s.hosts.filter((h) => !up(h)) : [];
  const next = down.map((h) => prospect(h, s, [...places.values()])).filter(Boolean);
  return html`<ol class="ev">
    ${next.map((text) => html`<li class="next"><span>Next</span><span>${text}</span></li>`)}
    ${newest?.map(row)}
  </ol>`;
}

// ---- hosts ------------------------------------------------------------------------------------

const roles = (h, s) =>
  cap(
    [h.leader && 'leader', s.admin_endpoint?.host === h.name && 'admin endpoint', !h.leader && isVoter(h) && 'voter', h.raft_role === 'standby' && 'standby', !h.roles?.includes('image') && 'witness']
      .filter(Boolean)
      .join(', '),
  );

/** What an operator has begun with a host that is up. */
const restOf = (h) => (up(h) && h.drain ? [drainState(h) === 'Drained' ? 'off' : 'run', drainState(h)] : up(h) && h.maintenance ? ['off', 'In maintenance'] : null);

const plannedOf = (h) =>
  [h.maintenance && 'In maintenance', drainState(h)].map((word) => (word ? html`<div class="mut">${word}</div>` : nothing));

const addressOf = (h) => h.api_url?.replace(/^\w+:\/\//, '');

function hostRow(h, s) {
  const state = restOf(h) ?? { up: ['ok', 'Up'], down: ['bad', 'Down'], suspect: ['wa', 'Does not answer'] }[h.state] ?? ['off', h.state];
  return html`<tr>
    <th scope="row"><b>${h.name}</b><small>${addressOf(h)}</small></th>
    <td><span class=${`st ${state[0]}`}>${state[1]}</span>${up(h) ? nothing : plannedOf(h)}</td>
    <td data-label="Role">${roles(h, s)}</td>
    <td data-label="Disk used">${h.total_bytes > 0 ? hostSpace(h, s) : '–'}</td>
    <td class="num" data-label="Sync latency">${up(h) && h.report?.sync_ms !== undefined ? `${h.report.sync_ms || '< 1'} ms` : '–'}</td>
    <td class="num mut" data-label="Version">${h.version}</td>
    <td class="act"><span class="acts">${takesChanges() ? html`${drainButton(h)}${actions(h, s).some(Boolean) ? menu(`Actions for ${h.name}`, () => actions(h, s)) : nothing}` : nothing}</span></td>
  </tr>`;
}

const hostTable = (s) => html`<section class="sec"><h2>Hosts ${takesChanges() ? html`${button('Add a host', joinToken, { look: 'link' })}${button('Add a witness', witnessToken, { look: 'link' })}` : nothing}</h2>
  ${stopAnswers()}
  <div class="wrap"><table class="stack">
    <thead><tr><th>Host</th><th>State</th><th>Role</th><th>Disk used</th><th class="num">Sync latency</th><th class="num">Version</th><td></td></tr></thead>
    <tbody>${s ? s.hosts.map((h) => hostRow(h, s)) : bones(3, ['w2', 'w1', 'w2', 'w3', 'w1', 'w1', 'w1'])}</tbody>
  </table></div></section>`;

// ---- where the images are ---------------------------------------------------------------------

function map(s) {
  const images = [...places.values()];
  if (!images.length) {
    return nothing;
  }
  const size = Math.ceil(images.length / COLUMNS);
  const groups = Array.from({ length: Math.ceil(images.length / size) }, (_, n) => images.slice(n * size, (n + 1) * size));
  const row = (h) => {
    const here = (i) => i[h.name] === 'present';
    const total = images.filter(here).length;
    return html`<div class="mrow"><span>${h.name}</span>
      <span class="cells" role="img" aria-label=${`${total} of ${count(images.length, 'image')} are on ${h.name}`}
        >${groups.map((g) => html`<i class=${g.filter(here).length * 2 < g.length ? 'no' : up(h) ? 'yes' : 'away'}></i>`)}</span
      ><b>${total}</b></div>`;
  };
  return html`<section class="sec"><h2>Where the images are <small>${size === 1 ? 'one column per image' : `one column per ${size} images, filled where most of them are`}</small></h2>${s.hosts.filter((h) => h.role !== 'witness').map(row)}</section>`;
}

// ---- the screen -------------------------------------------------------------------------------

const answerList = (list) => html`<dl class="ans">${list.map(([q, [cls, a, why]]) => html`<div class=${cls}><dt>${q}</dt><dd>${a}<small>${why}</small></dd></div>`)}</dl>`;

function heard(s) {
  const old = (Date.now() - health.at) / 1000;
  return html`<p>As ${s?.answered_by ?? 'a host'} saw it ${old < 5 ? 'just now' : `${span(old)} ago`}.</p>`;
}

/** The checklist is long and may stay open for good, so it stands below the hosts. */
function whatNeedsDoing(s) {
  if (s.warnings.length || !(unreached.length || newcomers().length || unfinished(s) || session.inCatalog === false)) {
    return cards(s);
  }
  return unfinished(s) ? html`<p class="mut">The setup has ${count(s.setup.filter((line) => !line.done).length, 'open step')}, listed below the hosts.</p>` : nothing;
}

/** An administrator cannot always bring lost data back, so its owner must know. */
function lostImages(ids) {
  const link = (id) => html`<li><a class="link" href=${`#/images/${id}`} dir="auto">${nameOf(find(id) ?? { id })}</a></li>`;
  return html`<article class="card iss er sec"><h3>The data of ${count(ids.length, 'image')} is lost</h3>
    <p>Ask an administrator to restore it from a backup. If you still have an image’s file, upload it again. If a snapshot is lost, take a new one.</p>
    <ul class="preview">${ids.slice(0, NAMED).map(link)}${ids.length > NAMED ? html`<li>and ${ids.length - NAMED} more</li>` : nothing}</ul></article>`;
}

function memberAdvice() {
  if (withFault('data_lost').length || now.moreFaults) {
    return 'Some of the images that you see may need your attention.';
  }
  if (withFault('unavailable').length) {
    return `${count(withFault('unavailable').length, 'image')} in your lists cannot be downloaded until an administrator has brought hosts or disks back.`;
  }
  return trouble() ? 'The administrators see more on this page. You need not do anything.' : 'Nothing to do.';
}

function memberView() {
  const ids = withFault('data_lost');
  const fine = health.service && !health.error ? 'The library works.' : 'Asking the hosts';
  return html`<div class="lead"><h1>${trouble()?.sentence ?? fine}</h1><p>${faultsRead ? memberAdvice() : ''}</p></div>
    ${answerList(answers())}${reloadCard()}${ids.length ? lostImages(ids) : nothing}`;
}

export function view() {
  const s = health.status;
  const seenLast = () => (s ? html`<p class="mut">What was seen last, at ${moment(health.at)}:</p>${hostTable(s)}${map(s)}` : nothing);
  if (health.error && cutOff()) {
    return html`<div class="lead"><h1>This page is not connected.</h1><p>Since ${moment(lost)}. It cannot tell how the hosts are.</p></div>${seenLast()}`;
  }
  if (health.error && lost) {
    return html`<div class="lead"><h1>No host answers.</h1>
        <p>Since ${moment(lost)}. Tried: ${hostNames(hosts)}.</p></div>
      <article class="card iss er sec"><h3>Start the hosts</h3><p>If they run, check the network between them and this computer, and reload the page in case a certificate has changed. Otherwise the page goes on by itself.</p>
        ${command(startHosts)}</article>
      ${seenLast()}`;
  }
  if (!isAdmin()) {
    return memberView();
  }
  if (health.error) {
    return html`<div class="lead"><h1>${trouble()?.sentence ?? 'The hosts run, but have not told their status.'}</h1></div>
      <div class="sec">${problem(health.error, refreshHealth)}</div>${answerList(answers())}${seenLast()}`;
  }
  if (!s) {
    return html`<div class="lead"><h1>Asking the hosts</h1></div>${hostTable(null)}`;
  }
  return html`<div class="lead"><div role="status"><h1>${sentence(s)}</h1></div>${degraded(s)}${heard(s)}</div>
    ${answerList([...answers(), ['Lose one more host', canLose(s)]])}
    <section class="sec"><h2>To do</h2>${whatNeedsDoing(s)}${session.inCatalog === false && takesChanges() ? unregistered() : nothing}${reloadCard()}${strangers()}${notes(s)}</section>
    ${hostTable(s)}${diskTable(s)}
    <div class="two sec"><section>${checklist(s)}${clusterSpace(s)}${deleted(s.deleted_images)}${s.ceph ? ceph(s.ceph) : nothing}${charts()}</section><section><h2>Events <a class="link" href="#/activity">See all</a></h2>${events(s)}</section></div>
    ${cacheTable()}${map(s)}${care(s)}`;
}
