// The hosts' addresses, the virtual IP, and whether one of two hosts can switch the other off.
import { call, site, unreached } from './api.js';
import { button, smallButton } from './button.js';
import { open } from './dialog.js';
import { Failure } from './failure.js';
import { witnessToken } from './hosts.js';
import { health, takesChanges } from './status.js';
import { command, html, nothing, problem, update } from './ui.js';
import { cap } from './words.js';

// ---- addresses --------------------------------------------------------------------------------

function virtualIp(s, settings) {
  const address = settings?.find((x) => x.name === 'virtual_ip')?.value;
  const { answer, reason } = s.service?.address ?? {};
  if (address === undefined) {
    return html`<p class="mut">The hosts have not told their settings.</p>`;
  }
  if (address === '') {
    return html`<p>The cluster has no virtual IP, which would move to another host when its holder fails. To give it one, run this on a host:</p>
      ${command('tessera config set virtual_ip ADDRESS/PREFIX')}`;
  }
  return html`<dl class="facts">
    <dt>Address</dt><dd class="mono">${address}</dd>
    <dt>Assigned to</dt><dd>${s.admin_endpoint?.host ?? 'no host'}</dd>
    <dt>Clients reach it</dt><dd>${cap(answer ?? 'not known')}${reason ? `: ${reason}` : ''}</dd></dl>`;
}

const addressRow = (h) => html`<tr>
  <th scope="row"><b>${h.name}</b></th>
  ${[['Clients', h.api_url], ['Other hosts', h.peer_address], ['Consensus', h.raft_address], ['Zone', h.zone]].map(([label, text]) => html`<td data-label=${label}><span class="mono">${text || '–'}</span></td>`)}
</tr>`;

// ---- fencing ----------------------------------------------------------------------------------

/** What the fence device has said, as the class of a state and a sentence. */
function verdict(r) {
  if (!r.host) {
    return ['wa', 'The fence device was not asked, because the other host does not vote at the moment.'];
  }
  if (r.error || r.power === 'unknown') {
    return ['bad', `The fence_hook fails for ${r.host}: ${r.error ?? 'it does not know whether the host is on'}`];
  }
  if (r.power === 'off' && r.host_answers) {
    return ['bad', `The fence device says that ${r.host} is off, but that host answers. It probably controls another machine.`];
  }
  return ['ok', `The fence device says that ${r.host} is ${r.power}.`];
}

const findings = (r) => html`<p role="status" class=${`st ${verdict(r)[0]}`}>${verdict(r)[1]}</p>
  ${[r.warning && cap(r.warning), r.options_exposed && 'Every user of that host can read its fence_options_file.'].filter(Boolean).map((text) => html`<div class="note"><p>${text}</p></div>`)}`;

/**
 * The call acts on the host that answers, so no other one may get it. It switches nothing off.
 * The page's own address will do if it leads to that host. A reply about that host shows that it has moved meanwhile.
 */
async function check(h) {
  let found = html`<p role="status">Asking the fence device…</p>`;
  open((close) => html`<header><h1>Fencing by ${h.name}</h1></header><div class="in">${found}</div><footer><span class="sp"></span>${button('Close', close, { look: 'btn pri' })}</footer>`);
  const silent = new Failure(`This browser does not reach ${h.name}.`, { help: 'Run “tessera doctor” there.' });
  const only = unreached.includes(h.api_url) && health.status.answered_by === h.name ? site() : h.api_url;
  found = await call('POST', '/v1/fence/status', { only, ms: (h.report.fence_timeout_ms ?? 0) + 10000 }).then((r) => (r.host === h.name ? problem(silent) : findings(r)), (error) => html`${problem(error.status ? error : silent)}`);
  update();
}

function fenceState(h) {
  if (h.state !== 'up' || !h.report) {
    return ['off', 'Not known, because the host does not report'];
  }
  if (!h.report.fences) {
    return ['wa', 'No, it has no fence_hook'];
  }
  return h.report.fence_error ? ['bad', `No: ${h.report.fence_error}`] : ['ok', 'Yes, its fence_hook answers'];
}

const fenceRow = (h) => html`<tr>
  <th scope="row"><b>${h.name}</b></th>
  <td class="text"><span class=${`st ${fenceState(h)[0]}`}>${fenceState(h)[1]}</span></td>
  <td class="act">${h.state === 'up' && h.report?.fences ? smallButton('Check', () => check(h), `Check fencing by ${h.name}`) : nothing}</td>
</tr>`;

function fencing(s) {
  if (s.hosts.length !== 2) {
    return html`<p>Only a cluster of two hosts uses fencing.</p>`;
  }
  return html`<p>When one of two hosts crashes, the other takes over automatically only if it can switch that host off. For that, set fence_hook in each host’s file. With a witness, no fencing is needed.</p>
    <div class="wrap"><table class="stack"><thead><tr><th>Host</th><th>Can switch the other host off</th><td></td></tr></thead><tbody>${s.hosts.map(fenceRow)}</tbody></table></div>
    ${takesChanges() ? html`<div class="do">${smallButton('Add a witness…', witnessToken)}</div>` : nothing}`;
}

export function network(s, settings) {
  if (!s) {
    return problem(health.error);
  }
  return html`<section class="sec"><h2>Virtual IP</h2>${virtualIp(s, settings)}</section>
    <section class="sec"><h2>Addresses of the hosts</h2><div class="wrap"><table class="stack">
      <thead><tr><th>Host</th><th>Clients</th><th>Other hosts</th><th>Consensus</th><th>Zone</th></tr></thead>
      <tbody>${s.hosts.map(addressRow)}</tbody></table></div></section>
    <section class="sec"><h2>Fencing</h2>${fencing(s)}</section>`;
}
