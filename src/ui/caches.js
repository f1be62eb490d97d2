// The caches on hypervisors. There can be thousands, so those in trouble come first, and the table begins short.
import { call } from './api.js';
import { smallButton } from './button.js';
import { isAdmin } from './session.js';
import { html, nothing, problem, update } from './ui.js';
import { bytes, cap, count, of, span } from './words.js';

const now = { caches: [], error: null, rows: 20 };
const troubled = (c) => Number(c.state !== 'removed' && c.troubles.length > 0);

export const cachesDown = () => now.caches.filter((c) => c.state === 'down').length;

export async function readCaches() {
  try {
    now.caches = isAdmin() ? (await call('GET', '/v1/caches')).caches.sort((a, b) => troubled(b) - troubled(a)) : [];
    now.error = null;
  } catch (error) {
    now.error = error;
  }
  update();
}

const usage = (c) => `${count(c.images, 'image')}, ${c.limit_bytes > 0 ? of(c.bytes, c.limit_bytes) : bytes(c.bytes)}`;

const row = (c) => html`<tr>
    <th scope="row">${c.name}</th>
    <td class="text"><span class=${`st ${troubled(c) ? 'bad' : c.state === 'up' ? 'ok' : 'off'}`}>${cap(c.state)}</span>
      ${c.troubles.map((t) => html`<div class="mut"><code>${t.code}</code> ${cap(t.message)}</div>`)}</td>
    <td data-label="Zone">${c.zone || '–'}</td>
    <td data-label="Holds">${c.last_seen ? usage(c) : '–'}</td>
    <td data-label="Seen">${c.last_seen ? `${span(c.last_seen_s)} ago` : '–'}</td>
    <td data-label="Version">${c.version}</td>
  </tr>`;

export const cacheTable = () =>
  now.caches.length
    ? html`<section class="sec" id="caches"><h2>Caches on hypervisors</h2>${problem(now.error, readCaches)}
      <div class="wrap"><table class="stack">
        <thead><tr><th>Cache</th><th>State</th><th>Zone</th><th>Holds</th><th>Seen</th><th>Version</th></tr></thead>
        <tbody>${now.caches.slice(0, now.rows).map(row)}</tbody>
      </table></div>
      ${now.caches.length > now.rows ? smallButton(`Show all ${count(now.caches.length, 'cache')}`, () => ((now.rows = Infinity), update())) : nothing}</section>`
    : nothing;
