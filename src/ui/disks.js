// The disks of all hosts. They are changed only on their own host, so this page has commands to copy and no buttons.
import { copyButton, html, nothing } from './ui.js';
import { cap, of } from './words.js';

const states = {
  ok: ['ok', 'In use'],
  draining: ['run', 'Draining'],
  drained: ['off', 'Drained'],
  unknown: ['off', 'Its host does not report'],
};

const quoted = (path) => (/^[\w/.-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`);

function nextStep(host, disk) {
  const line = `tessera disk remove ${quoted(disk.path)}`;
  return disk.state === 'drained' ? html`<div class="do">On ${host.name}: <code class="cmd">${line}</code>${copyButton(line, 'command')}</div>` : nothing;
}

function space(disk) {
  const used = disk.total_bytes - disk.free_bytes;
  return disk.total_bytes > 0 ? html`<progress class="disk" max=${disk.total_bytes} .value=${used} aria-hidden="true"></progress>${of(used, disk.total_bytes)}` : '–';
}

function row(host, disk) {
  const [look, word] = states[disk.state] ?? ['bad', cap(disk.state)];
  return html`<tr>
    <td>${host.name}</td>
    <th scope="row"><code>${disk.path}</code></th>
    <td class="text"><span class=${`st ${look}`}>${word}</span>${disk.cause ? html`<div class="mut">${cap(disk.cause)}</div>` : nothing}${nextStep(host, disk)}</td>
    <td data-label="Used">${space(disk)}</td>
    <td class="num" data-label="Errors">${disk.errors ?? '–'}</td>
    <td class="num" data-label="Scrubbed">${disk.scrub_percent === undefined ? '–' : `${disk.scrub_percent} %`}</td>
  </tr>`;
}

/** The table of hosts says everything about a single disk that works. */
const notable = ({ disks = [] }) => disks.length > 1 || disks.some((disk) => disk.usable === false);

/** @param {any} s the status of the cluster */
export const diskTable = (s) =>
  s?.hosts.some(notable)
    ? html`<section class="sec" id="disks"><h2>Disks</h2>
      <div class="wrap"><table class="stack">
        <thead><tr><th>Host</th><th>Disk</th><th>State</th><th>Used</th><th class="num">Errors</th><th class="num">Scrubbed</th></tr></thead>
        <tbody>${s.hosts.flatMap((host) => (host.disks ?? []).map((disk) => row(host, disk)))}</tbody>
      </table></div></section>`
    : nothing;
