// What to do: a card for each warning, with what helps as a button, or as a command to copy.
import { takesChanges } from './api.js';
import { rebalance } from './care.js';
import { endMaintenance, joinToken, removeHost, runsSeparately, takeOver, witnessToken } from './hosts.js';
import { cap, copyButton, html, moment, nothing, span, withCode } from './ui.js';

export const start = 'systemctl start tesserad';
const doctor = 'tessera doctor';
const install = 'tessera cert install CHAIN KEY';

/** [code, title, command] of each warning. The build takes them from warning_codes.h. */
const table = `@WARNINGS@`.split('\n').map((row) => row.split('|'));
export const codes = table.map((row) => row[0]);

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

/** The title and the command of a card to which the usual ones do not apply. */
function specialCase(w, split) {
  if (split) {
    return ['End the split with %s', doctor]; // it needs no start, and cannot be removed
  }
  if (w.advice_dropped) {
    return [`Mend ${w.causes[0].code} first`, ''];
  }
  if (/_DOWN$/.test(w.code) && w.reason) { // it runs
    return { damaged: ['Let %s rebuild itself', ''], rejoining: ['Let %s rejoin', ''] }[w.reason] ?? ['Find out why %s is not heard', doctor];
  }
  return null;
}

/** `alike`: further warnings that need the same remedy. */
export function card(w, s, alike = []) {
  const host = s.hosts.find((h) => h.name === w.host); // hosts of older versions name none
  const split = /_DOWN$/.test(w.code) && host && runsSeparately(host, s);
  const [, usualTitle = 'Look into this warning', command = doctor] = table.find((row) => row[0] === w.code) ?? []; // a code of a later version
  const [title, line, button] = specialCase(w, split) || [usualTitle, commandFor(w) ?? command, buttons[w.code]];
  const away = !split && /_DOWN$/.test(w.code) && host;
  const text = !away
    ? `${cap(w.text)}.`
    : host.state === 'down'
      ? `It has not reported since ${moment(host.state_since)}, for ${span((Date.now() - Date.parse(host.state_since)) / 1000)}.`
      : 'It does not answer at the moment.';
  const after = away && s.warnings.find((x) => x.code === 'QUORUM_AT_RISK');
  const takeover = w.code === 'NO_QUORUM' && w.reason === 'in_step' && ['Take over…', () => takeOver(s)];
  const [word, run] = takeover || (takesChanges() && (host || !button?.length) && button?.(w.host)) || []; // some buttons need the host
  return html`<article class=${`card iss ${w.severity === 'error' ? 'er' : host?.state === 'up' ? 'lo' : ''}`}>
    <span class="code">${w.code}</span>
    <h3>${title.split('%s').join(w.host ?? 'the host')}</h3>
    <p>${takeover ? withCode(text) : text} ${withCode(w.remedy ?? 'Look at the log of the host.')}</p>
    ${after ? html`<p class="mut">Until then, ${after.text}.</p>` : nothing}
    ${alike.length ? html`<ul class="preview" tabindex="0" aria-label="More of the same">${alike.map((other) => html`<li>${cap(other.text)}.</li>`)}</ul>` : nothing}
    <div class="do">
      ${line ? html`<code class="cmd">${line}</code>${copyButton(line, 'command')}` : nothing}
      ${word ? html`${line ? html`<span class="sp"></span>` : nothing}<button class="btn sm" @click=${run}>${word}</button>` : nothing}
    </div>
  </article>`;
}

/** What merely follows from a host that is down stands on its card. */
const follows = (w, s) => w.code === 'QUORUM_AT_RISK' && s.warnings.some((x) => /_DOWN$/.test(x.code));

/** The hosts have put the causes first. Lost images share one card, because dozens of them would push the hosts out of sight. */
export function cards(s) {
  const [lost, ...alsoLost] = s.warnings.filter((w) => w.code === 'DATA_LOST');
  const shown = s.warnings.filter((w) => !follows(w, s) && !alsoLost.includes(w));
  return shown.length ? shown.map((w) => card(w, s, w === lost ? alsoLost : [])) : html`<p class="mut">Nothing to do.</p>`;
}
