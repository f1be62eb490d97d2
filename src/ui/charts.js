// Small charts of the cluster's traffic and space over the last day.
import { askAll } from './api.js';
import { isAdmin } from './session.js';
import { html, nothing, update } from './ui.js';
import { bytes, count, moment, of, span } from './words.js';

const HOUR = 3600;
let samples = [];

/** A host forgets its history when it restarts, so the longest one is shown. */
export async function readHistory() {
  const covered = (history) => history.samples.reduce((sum, s) => sum + s.seconds, 0);
  const all = isAdmin() ? await askAll('/v1/history') : [];
  samples = all.sort((a, b) => covered(b) - covered(a))[0]?.samples ?? samples;
  update();
}

const age = (s) => (Date.parse(samples.at(-1).at) - Date.parse(s.at)) / 1000;

/** One bar for each sample, whose height is share(sample), from 0 to 1. The axis grows by hours until it has a day. */
function chart(title, figure, top, share) {
  const width = Math.min(24, Math.ceil((age(samples[0]) + samples[0].seconds) / HOUR)) * HOUR;
  const bars = samples.map((s) => `M${width - age(s)} 100v${-100 * share(s)}h${-Math.max(s.seconds, width / 288)}V100z`).join('');
  return html`<figure class="card chart"><figcaption><span>${title}</span><b>${figure}</b></figcaption><small>${top}</small>
    <svg viewBox=${`0 0 ${width} 100`} preserveAspectRatio="none" role="img" aria-label=${`${title}: ${figure}. ${top}`}><path d=${bars} /></svg>
    <small><span>${span(width)} ago</span><span>${moment(samples.at(-1).at)}</span></small></figure>`;
}

function traffic(title, key) {
  const rate = (s) => s[key] / s.seconds;
  const peak = Math.max(...samples.map(rate));
  return chart(title, bytes(samples.reduce((sum, s) => sum + s[key], 0)), `Peak ${bytes(peak)}/s`, (s) => rate(s) / (peak || 1));
}

/** What images can use, so two disks that mirror each other count once. */
function space() {
  const last = samples.at(-1).capacity;
  if (!last) {
    return nothing;
  }
  const used = (capacity) => (capacity ? capacity.total_bytes - capacity.free_bytes : 0);
  const most = Math.max(...samples.map((s) => s.capacity?.total_bytes ?? 0));
  return chart('Disks used', of(used(last), last.total_bytes), `Capacity ${bytes(most)}, with ${count(last.replicas, 'replica')}`, (s) => used(s.capacity) / (most || 1));
}

export const charts = () =>
  samples.length
    ? html`<section class="sec"><h2>History <small>all hosts, since ${moment(Date.parse(samples[0].at) - samples[0].seconds * 1000)}</small></h2>
        <div class="charts">${traffic('Sent to clients', 'bytes_out')}${traffic('Received from clients', 'bytes_in')}${space()}</div></section>`
    : nothing;
