// What takes the room on the hosts' disks, which often have other files too.
import { health, imageBytes } from './api.js';
import { bytes, html, nothing } from './ui.js';

/** Images take less room than their size, by about the same ratio on each host. @host: a name, or '' for one replica of everything. */
export function imagesAndOthers(used, host = '') {
  if (!imageBytes) {
    return nothing;
  }
  const images = imageBytes.get(host) ?? 0;
  const data = health.status?.image_data;
  const room = data?.bytes ? Math.round(images * ((data.taken_bytes ?? data.stored_bytes) / data.bytes)) : images;
  return html`<span>Images ${bytes(images)}${room < images ? `, stored in ${bytes(room)}` : ''}${data?.sharing_images ? ' with the blocks that snapshots share' : ''}${used > room ? `, other files and trash ${bytes(used - room)}` : ''}</span>`;
}
