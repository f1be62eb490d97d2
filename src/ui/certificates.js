// The certificates of the cluster's authority and of its hosts, and when they expire.
import { call } from './api.js';
import { smallButton } from './button.js';
import { ask } from './dialog.js';
import { takesChanges } from './status.js';
import { bones, command, html, nothing, problem, say, update } from './ui.js';
import { cap, count, day } from './words.js';

const now = { all: null, error: null };

export async function readCertificates() {
  try {
    Object.assign(now, { all: await call('GET', '/v1/certs'), error: null });
  } catch (error) {
    now.error = error;
  }
  update();
}

const renew = (host) =>
  ask({
    title: `Renew the certificate of ${host}?`,
    text: html`<p>The host needs no restart. A browser that trusts only the present certificate, and not the authority, asks you again.</p>`,
    yes: 'Renew',
    run: () => call('POST', '/v1/certs/renew', { body: { host }, ms: 20000 }).then(readCertificates).then(() => say(`${host} is renewing its certificate`)),
  });

function expiry(c) {
  if (!c.until) {
    return html`<span class="st off">Not reported</span>`;
  }
  if (c.days_left < 0 || Date.parse(c.until) < Date.now()) {
    return html`<span class="st bad">Expired ${day(c.until)}</span>`;
  }
  return html`<span class=${`st ${c.due ? 'wa' : 'ok'}`}>${day(c.until)}, in ${count(c.days_left, 'day')}</span>`;
}

const row = (name, use, c, renewable) => html`<tr>
  <th scope="row" class="text"><b>${name}</b><small>${c.names?.map((n) => n.replace(/^[^:]*:/, '')).join(', ')}</small></th>
  <td data-label="Used for">${use}</td>
  <td data-label="Expires">${expiry(c)}</td>
  <td class="text" data-label="Issued by">${{ current: 'The cluster’s authority', old: 'The old authority', next: 'The next authority' }[c.authority] ?? c.issuer ?? '–'}</td>
  <td data-label="Fingerprint"><span class="mono" title=${c.fingerprint ?? ''}>${c.fingerprint?.slice(0, 12) ?? '–'}</span></td>
  <td class="act">${renewable && takesChanges() ? smallButton('Renew…', () => renew(name), `Renew the certificate of ${name}`) : nothing}</td>
</tr>`;

/** A certificate that only clients see is the operator's own. */
const rows = (all) => [
  ...all.authorities.map((c) => row(`${cap(c.state)} authority`, 'Signing', c, false)),
  ...(all.installed?.certificate ? [row('Installed certificate', 'Clients', all.installed.certificate, false)] : []),
  ...all.certificates.map((c) => row(c.host, cap(c.for), c, c.for !== 'clients' && c.state === 'up')),
];

const rotation = (change) => html`<div class="note"><p>The authority is being replaced. These have not followed yet: ${[...change.waits_for, ...change.away].join(', ') || 'none'}.</p></div>`;

export const certificates = () => html`${problem(now.error, readCertificates)}${now.all?.change ? rotation(now.all.change) : nothing}
  <div class="wrap" ?hidden=${!now.all && now.error}><table class="stack">
    <thead><tr><th>Certificate</th><th>Used for</th><th>Expires</th><th>Issued by</th><th>Fingerprint</th><td></td></tr></thead>
    <tbody>${now.all ? rows(now.all) : bones(3, ['w3', 'w2', 'w3', 'w3', 'w2', 'w1'])}</tbody>
  </table></div>
  <p>The hosts renew the certificates of the cluster’s authority automatically. This command replaces the authority itself:</p>${command('tessera cert rotate-ca')}`;
