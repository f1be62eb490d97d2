// What to do: a card for each warning, with what helps as a button, or as a command to copy.
import { takesChanges } from './api.js';
import { rebalance } from './care.js';
import { endMaintenance, joinToken, removeHost, runsSeparately, takeOver, witnessToken } from './hosts.js';
import { cap, copyButton, html, moment, nothing, span, withCode } from './ui.js';

export const start = 'systemctl start tesserad';
const restart = 'systemctl restart tesserad';
const reload = 'systemctl reload tesserad';
const doctor = 'tessera doctor';
const room = 'df -h /var/lib/tessera';
const kernel = 'journalctl -k --since -1h';
const log = 'journalctl -u tesserad --since -1h';
const install = 'tessera cert install CHAIN KEY';
const clock = 'timedatectl set-ntp true';
/** A host's own certificate, that of the authority, or one in a file of the settings. */
const renew = (w) => ({ host_certificate: `tessera cert renew ${w.host}`, installed_certificate: install, ca_certificate: 'tessera cert rotate-ca' })[w.reason] ?? (w.host ? reload : doctor);
const invite = ['Make a join token', joinToken];

/**
 * By code: the title (with the host's name, where the warning names one), the command to run there, and a button.
 * tests/scenario/ui/test_ui.py wants one for each code of warning_codes.h.
 */
const table = {
  HOST_DOWN: [(h) => `Start ${h}`, start, (h) => [`Remove ${h}…`, () => removeHost(h)]],
  WITNESS_DOWN: [(h) => `Start ${h}`, start, (h) => [`Remove ${h}…`, () => removeHost(h)]],
  STARTING: ['Wait for the other hosts', doctor],
  NO_QUORUM: ['Restore the quorum', (w) => (w.reason ? '' : start)],
  NO_ROOM: ['Free space on most hosts', room],
  QUORUM_AT_RISK: ['Bring back the host that is down', start],
  EVEN_VOTERS: ['Add a host or a witness, or set up fencing', '', () => ['Add a witness…', witnessToken]],
  ZONE_HAS_MAJORITY: ['Add a host or a witness in another zone', '', () => invite],
  FSYNC_SLOW: [(h) => `Check the disk of ${h}`, kernel],
  HOST_SLOW: [(h) => `Find out what slows ${h} down`, doctor],
  CLOCK_SKEW: [(h) => `Set the clock of ${h}`, clock],
  SETTINGS_DIFFER: [(h) => `Give ${h} the same settings as the others`, reload],
  SETTING_NOT_USED: [(h) => `Let ${h} use the settings of the cluster`, 'tessera config list'],
  SETTINGS_HELD: [() => 'Confirm the settings that the restore held back', 'tessera config confirm'],
  LEADER_FLAPPING: ['Look for an overloaded host or a lossy network', 'tessera event list --about cluster --since 1h'],
  API_UNREACHABLE: [(h) => `Check the network of ${h}`, doctor],
  PORT_BLOCKED: [(h) => `Open the port of ${h} in the firewall`, doctor],
  LINK_FAILS: [(h) => `Check the network and the MTU of ${h}`, doctor],
  VIRTUAL_IP_FAILS: [(h) => `Let ${h} take the virtual IP`, 'ip address show'],
  ENDPOINT_HOOK_FAILS: [(h) => `Correct the endpoint_hook of ${h}`, log],
  CERT_EXPIRES: ['Renew a certificate in time', renew],
  CERT_INVALID: [(h) => `Replace the certificate of ${h}`, (w) => (w.reason === 'installed_certificate' ? install : reload)],
  CERT_MISSING: [(h) => `Give ${h} the certificate for clients`, (w) => (w.reason ? log : install)],
  CERT_REFUSED: [(h) => `Let ${h} join again`, '', () => invite],
  CLOCK_WRONG: [(h) => `Set the clock of ${h}`, clock],
  RELOAD_REFUSED: [(h) => `Correct the settings of ${h}`, 'tesserad --check-config'],
  LOG_FILE_FAILS: [(h) => `Make the log file of ${h} writable`, 'df -h /var/log/tessera'],
  METRICS_PORT_FAILS: [(h) => `Free the metrics port of ${h}`, 'ss -ltnp'],
  ADDRESS_LOST: [(h) => `Correct the address of ${h}`, 'ip address'],
  HOST_NAME_REFUSED: [(h) => `Set another host_name on ${h}`, restart],
  JOIN_UNHEARD: ['Let the other hosts reach the new one', doctor],
  HOST_TWICE: [(h) => `Stop the copy of ${h}`, 'systemctl stop tesserad'],
  HOST_REMOVED: ['Let the host join again', '', () => invite],
  ONE_VOTER: ['Let the other host vote again', start],
  FENCE_FAILED: ['Switch the other host off, and take over', 'tessera cluster takeover'],
  NEW_GENERATION: ['Let the other hosts join again', '', () => invite],
  GENERATION_SPLIT: ['Decide which of the two clusters to keep', doctor],
  DRILL: ['Stop these hosts when the drill is over', 'systemctl stop tesserad'],
  NO_HOST_IN_SERVICE: ['End the maintenance of a host', 'tessera host list'],
  MAINTENANCE_LONG: [(h) => `End the maintenance of ${h}`, '', (h) => ['End maintenance', () => endMaintenance(h)]],
  REPLICAS_LOW: ['Let the images get their replicas', 'tessera replica list --missing'],
  FEW_ZONES: ['Let another zone take replicas', 'tessera replica list --missing'],
  IMAGES_UNAVAILABLE: ['Bring back a host that has these images', 'tessera replica list --missing'],
  DATA_LOST: ['Bring the data back from a backup or another copy', (w) => `tessera image verify ${w.images?.[0] ?? '--all --quick'}`],
  FEW_IMAGE_HOSTS: ['Add a host', '', () => invite],
  ONE_REPLICA: ['Keep more than one replica of each image', () => takesChanges() && 'tessera config set replicas 2'],
  KEYSTONE_UNREACHABLE: ['Check Keystone', doctor],
  WEBHOOK_FAILS: ['Check the receiver of the webhook', log],
  LOG_DAMAGED: [(h) => `Check the disk of ${h}`, kernel],
  STATE_DAMAGED: [(h) => `Check the disk and the memory of ${h}`, kernel],
  STATE_DIVERGED: [(h) => `Check the memory of ${h}`, kernel],
  DISK_NEARFULL: ['Make room', room, () => ['Rebalance…', rebalance]],
  DISK_FULL: [(h) => `Free space on ${h}`, room],
  DISK_GONE: [(h) => `Mount the image disk of ${h}`, 'findmnt --verify'],
  DISK_ERRORS: [(h) => `Check the disk of ${h}`, kernel],
  VOLUME_API_DOWN: ['Check the block storage service', 'tessera volume list'],
  VOLUME_DELETED: [(h) => `Give up the deleted volume of ${h}`, 'tessera volume list'],
  VOLUME_FAILED: [(h) => `Check the volumes of ${h}`, 'tessera volume list'],
  CACHE_TROUBLE: [() => 'Check the caches on the hypervisors', 'tessera cache list'],
  RUN_FAILED: ['Correct the cause, and run the command again', 'tessera status'],
  OWNERS_UNPAIRED: ['List the pairs of projects', 'tessera project pairs'],
  RUN_OVERDUE: ['Check the timer of the command', 'systemctl list-timers'],
  IMAGES_UNPROTECTED: ['Correct the cause, and run the command again', 'tessera status'],
  CEPH_NOT_SYNCED: ['Start the unit that fills the Ceph pool', 'systemctl enable --now tessera-ceph'],
  CEPH_SNAPSHOT_MISSING: ['Find the snapshot that has left the Ceph pool', 'tessera ceph list'],
  CEPH_ONLY_COPY: ['Find out why the snapshot was not read back from Ceph', 'tessera ceph list'],
  CEPH_COPY_FAILED: ['Find out why the image is not in the Ceph pool', 'tessera ceph list'],
  CEPH_NO_SERVICE_TOKEN: ['Give Nova and Cinder their service tokens', doctor],
  CEPH_STRAYS: ['Adopt the images that the Ceph pool already has', () => takesChanges() && 'tessera ceph sync --adopt'],
  CHUNK_BAD: [(h) => `Check the disk of ${h}`, kernel],
};
export const codes = Object.keys(table);

export function card(w, s) {
  const host = s.hosts.find((h) => h.name === w.host); // hosts of older versions name none
  const split = /_DOWN$/.test(w.code) && host && runsSeparately(host, s); // it needs no start, and cannot be removed
  const special = split ? [(h) => `End the split with ${h}`, doctor] : w.reason === 'damaged' && [(h) => `Let ${h} rebuild itself`, ''];
  const [title, command, button] = special || (table[w.code] ?? ['Look into this warning', doctor]); // a code of a later version
  const own = typeof title === 'string' ? title : title(w.host ?? 'the host');
  const away = !split && /_DOWN$/.test(w.code) && host;
  const text = !away
    ? `${cap(w.text)}.`
    : host.state === 'down'
      ? `It has not reported since ${moment(host.state_since)}, for ${span((Date.now() - Date.parse(host.state_since)) / 1000)}.`
      : 'It does not answer at the moment.';
  const after = away && s.warnings.find((x) => x.code === 'QUORUM_AT_RISK');
  const line = typeof command === 'function' ? command(w) : command;
  const takeover = w.code === 'NO_QUORUM' && w.reason === 'in_step' && ['Take over…', () => takeOver(s)];
  const [word, run] = takeover || (takesChanges() && (host || !button?.length) && button?.(w.host)) || []; // some buttons need the host
  return html`<article class=${`card iss ${w.severity === 'error' ? 'er' : host?.state === 'up' ? 'lo' : ''}`}>
    <span class="code">${w.code}</span>
    <h3>${own}</h3>
    <p>${takeover ? withCode(text) : text} ${withCode(w.remedy ?? 'Look at the log of the host.')}</p>
    ${after ? html`<p class="mut">Until then, ${after.text}.</p>` : nothing}
    <div class="do">
      ${line ? html`<code class="cmd">${line}</code>${copyButton(line, 'command')}` : nothing}
      ${word ? html`${line ? html`<span class="sp"></span>` : nothing}<button class="btn sm" @click=${run}>${word}</button>` : nothing}
    </div>
  </article>`;
}

/** What merely follows from a host that is down stands on its card. */
const follows = (w, s) => w.code === 'QUORUM_AT_RISK' && s.warnings.some((x) => /_DOWN$/.test(x.code));
/** Causes first. */
const weight = (w) => (w.severity === 'error' ? 0 : /_DOWN$/.test(w.code) ? 1 : 2);

export const cards = (s) =>
  s.warnings.length
    ? [...s.warnings].filter((w) => !follows(w, s)).sort((a, b) => weight(a) - weight(b)).map((w) => card(w, s))
    : html`<p class="mut">Nothing to do.</p>`;
