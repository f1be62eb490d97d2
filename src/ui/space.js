// What takes the space on the hosts' disks, which often have other files too: a bar, and its legend.
import { html, nothing } from './ui.js';
import { bytes, count, of } from './words.js';

const within = (n, most) => Math.max(0, Math.min(Math.round(n), most));

/** The parts of a disk as [class, name, bytes]. The hosts count their trash as free. @images is the count of their chunks, or null if there is none. */
function divide(total, free, images, trash) {
  const used = total - free;
  const [stored, thrown] = [within(images, used), within(trash, free)];
  const taken = images === null ? [['other', 'Used', used]] : [['images', 'Images', stored], ['other', 'Other files', used - stored]];
  return [...taken, ['trash', 'Trash', thrown], ['free', 'Free', free - thrown]];
}

const trashOf = (host) => (host.disks ?? []).reduce((sum, disk) => sum + Math.max(0, disk.trash_bytes ?? 0), 0);

function bar(parts, total) {
  const text = parts.map(([, name, n]) => `${name} ${bytes(n)}`).join(', ');
  return html`<span class="space" role="img" aria-label=${text} title=${text}
    >${parts.map(([part, , n]) => (n > 0 ? html`<i class=${part} .style=${`flex-grow:${(1000 * n) / total}`}></i>` : nothing))}</span
  >`;
}

/** @param {any} s the status of the cluster */
export function hostSpace(host, s) {
  const { total_bytes: total, available_bytes: free } = host;
  return html`${bar(divide(total, free, s.image_data?.taken_by_host?.[host.name] ?? null, trashOf(host)), total)}${of(total - free, total)}`;
}

/** The capacity is what images can use, so the disks of hosts that mirror each other count once. */
export function clusterSpace(s) {
  if (!s.capacity) {
    return nothing;
  }
  const { total_bytes: total, free_bytes: free, replicas } = s.capacity;
  const data = s.image_data;
  const taken = data?.taken_estimated ? null : data?.taken_bytes ?? null;
  const parts = divide(total, free, taken, s.hosts.reduce((sum, host) => sum + trashOf(host), 0) / replicas);
  const how = data?.sharing_images ? 'compression and the sharing of blocks between snapshots' : 'compression and deduplication';
  const saved = taken !== null && taken < 0.95 * data?.bytes ? `The images have ${bytes(data.bytes)} before ${how}. ` : '';
  return html`<section class="sec" id="space"><h2>Disk space <small>${bytes(total)}, for images with ${count(replicas, 'replica')}</small><a class="link" href="#/projects">By project</a></h2>
    <div class="card">${bar(parts, total)}
      <ul>${parts.map(([part, name, n]) => html`<li><i class=${part}></i>${name} <b>${bytes(n)}</b></li>`)}</ul>
      <p class="mut">${saved}The trash is emptied when its space is needed.</p></div></section>`;
}
