// What takes the room on the hosts' disks, which often have other files too.
import { imageBytes } from './api.js';
import { bytes, html, nothing } from './ui.js';

/**
 * Zeros and data that images share take no room, so images take at most their size. What the disks use beyond that is
 * certainly something else. @host: a name, or '' for one replica of everything.
 */
export function imagesAndOthers(used, host = '') {
  if (!imageBytes) {
    return nothing;
  }
  const images = imageBytes.get(host) ?? 0;
  return html`<span>Images ${bytes(images)}${used > images ? `, other files and trash ${bytes(used - images)}` : ''}</span>`;
}
