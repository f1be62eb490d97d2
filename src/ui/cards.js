// What to do: a card for each warning, with what helps as a button, or as a command to copy.
import { smallButton } from './button.js';
import { rebalance } from './care.js';
import { joinToken, removeHost, runsSeparately, takeOver, witnessToken } from './hosts.js';
import { takesChanges } from './status.js';
import { drain, endMaintenance } from './stopping.js';
import { copyButton, html, nothing, withCode } from './ui.js';
import { cap, moment } from './words.js';

export const start = 'systemctl start tesserad';
const doctor = 'tessera doctor';
const install = 'tessera cert install CHAIN KEY';

/** [code, title, command] of each warning. The build takes them from warning_codes.h. */
const table = `@WARNINGS@`.split('\n').map((row) => row.split('|'));
export const codes = table.map((row) => row[0]);

/** Other codes end with _DOWN too, but are not about a host's silence. */
const isSilence = (w) => ['HOST_DOWN', 'WITNESS_DOWN'].includes(w.code);
const offersTakeover = (w) => w.code === 'NO_QUORUM' && w.reason === 'in_step';
/** The cluster cannot record a registration without a quorum, and the takeover brings one. */
const awaitsTakeover = (w, s) => w.code === 'CATALOG_HOST_DOWN' && s.warnings.some(offersTakeover);

/** Where the command depends on the case. With `null` or `undefined`, it is that of the table. */
const commandFor = (w) =>
  ({
    NO_QUORUM: w.reason ? '' : null,
    CERT_EXPIRES: { host_certificate: `tessera cert renew ${w.host}`, installed_certificate: install, ca_certificate: 'tessera cert rotate-ca' }[w.reason] ?? (w.host ? null : doctor),
    CERT_INVALID: w.reason === 'installed_certificate' ? install : null,
    CERT_MISSING: w.reason ? 'journalctl -u tesserad --since -1h' : null,
    DATA_LOST: w.images?.[0] && `tessera image verify ${w.images[0]}`,
    ONE_REPLICA: takesChanges() ? null : '',
    CEPH_STRAYS: takesChanges() ? null : '',
  })[w.code];

const invite = () => ['Make a join token', joinToken];
const remove = (h) => [`Remove ${h}…`, () => removeHost(h)];
const buttons = {
  HOST_DOWN: remove,
  WITNESS_DOWN: remove,
  EVEN_VOTERS: () => ['Add a witness…', witnessToken],
  ZONE_HAS_MAJORITY: invite,
  CERT_REFUSED: invite,
  HOST_REMOVED: invite,
  NEW_GENERATION: invite,
  FEW_IMAGE_HOSTS: invite,
  MAINTENANCE_LONG: (h) => ['End maintenance', () => endMaintenance(h)],
  DISK_NEARFULL: () => ['Rebalance…', rebalance],
};

/** Whoever stops a host after its drain does not want it started. */
const isRetired = (w, host) => w.code === 'HOST_DOWN' && host?.drain && !w.reason;

/** A host may be marked as down long after its crash, as at a takeover. */
function silenceOf(host, s) {
  if (host.last_answer) {
    return `It last answered ${s.answered_by} at ${moment(host.last_answer)}.`;
  }
  return host.state === 'down' ? `It was marked as down at ${moment(host.state_since)}.` : 'It does not answer at the moment.';
}

/** The title and the command of a card to which the usual ones do not apply. */
function specialCase(w, s, host, split) {
  if (split) {
    return ['End the split with %s', doctor]; // it needs no start, and cannot be removed
  }
  if (w.advice_dropped) {
    return [`Mend ${w.causes[0].code} first`, ''];
  }
  if (awaitsTakeover(w, s)) {
    return ['Take over, and then correct Keystone’s catalog', ''];
  }
  if (isSilence(w) && w.reason) { // it runs
    return { damaged: ['Let %s rebuild itself', ''], rejoining: ['Let %s rejoin', ''] }[w.reason] ?? ['Find out why %s is not heard', doctor];
  }
  if (w.code === 'NEW_GENERATION' && !w.host && s.generation?.cause === 'recovery') {
    return ['Start the hosts that were left behind', start]; // only after a restore must they join again
  }
  if (isRetired(w, host)) {
    return ['Remove %s, which was drained', '', (name) => [`Retire ${name}…`, () => drain(name)]];
  }
  return null;
}

function remedyOf(w, s, host) {
  if (isRetired(w, host)) {
    return 'Remove it if its drain was complete and it stays away for good. Otherwise it has to run again.';
  }
  if (awaitsTakeover(w, s)) {
    return 'Start that host, or take over. This card then has the command that changes the catalog.';
  }
  return w.remedy ?? 'Look at the log of the host.';
}

/** `alike`: further warnings that need the same remedy. */
export function card(w, s, alike = []) {
  const host = s.hosts.find((h) => h.name === w.host);
  const split = isSilence(w) && host && runsSeparately(host, s);
  const [, usualTitle = 'Look into this warning', command = doctor] = table.find((row) => row[0] === w.code) ?? []; // a code of a later version
  const [title, line, button] = specialCase(w, s, host, split) || [usualTitle, commandFor(w) ?? command, buttons[w.code]];
  const away = !split && isSilence(w) && host;
  const text = away ? silenceOf(host, s) : `${cap(w.text)}.`;
  const after = away && s.warnings.find((x) => x.code === 'QUORUM_AT_RISK');
  const takeover = offersTakeover(w) && ['Take over…', () => takeOver(s)];
  const [word, run] = takeover || (takesChanges() && (host || !button?.length) && button?.(w.host)) || []; // some buttons need the host
  return html`<article class=${`card iss ${w.severity === 'error' ? 'er' : host?.state === 'up' ? 'lo' : ''}`}>
    <span class="code">${w.code}</span>
    <h3>${title.split('%s').join(w.host ?? 'the host')}</h3>
    <p>${takeover ? withCode(text) : text} ${withCode(remedyOf(w, s, host))}</p>
    ${after ? html`<p class="mut">Until then, ${after.text}.</p>` : nothing}
    ${alike.length ? html`<ul class="preview" tabindex="0" aria-label="More of the same">${alike.map((other) => html`<li>${cap(other.text)}.</li>`)}</ul>` : nothing}
    <div class="do">
      ${line ? html`<code class="cmd">${line}</code>${copyButton(line, 'command')}` : nothing}
      ${word ? html`${line ? html`<span class="sp"></span>` : nothing}${smallButton(word, run)}` : nothing}
    </div>
  </article>`;
}

/** What merely follows from a host that is down stands on its card. */
const follows = (w, s) => w.code === 'QUORUM_AT_RISK' && s.warnings.some(isSilence);

/** Each of these codes has one card. Dozens of lost images would push the hosts out of sight, and Keystone is one. */
const SHARE_A_CARD = ['DATA_LOST', 'KEYSTONE_UNREACHABLE', 'KEYSTONE_OVERLOADED'];

/** The warnings of each card. The hosts have put the causes first. */
export function byCard(s) {
  const groups = new Map();
  for (const w of s.warnings.filter((one) => !follows(one, s))) {
    const key = SHARE_A_CARD.includes(w.code) ? w.code : w;
    groups.set(key, [...(groups.get(key) ?? []), w]);
  }
  return [...groups.values()];
}

export const cards = (s) =>
  s.warnings.length ? byCard(s).map(([w, ...alike]) => card(w, s, alike)) : html`<p class="mut">Nothing to do.</p>`;
