// Values of properties that Nova rejects. The hosts judge them, by the table from which the command warns.
import { call } from './api.js';
import { html, nothing, update } from './ui.js';
import { optional } from './work.js';

const TYPING = 300; // ms without a change, after which the hosts are asked

/** Returns a function that draws the warnings about [[key, value]]. It asks the hosts when these have changed. */
export function novaWarnings() {
  let asked = '[]';
  let rejected = [];
  let timer = 0;
  async function check(rows, text) {
    const reply = await optional(call('POST', '/v1/properties/check', { body: { properties: Object.fromEntries(rows) }, quiet: true }));
    if (text === asked) {
      rejected = reply?.rejected ?? [];
      update();
    }
  }
  return (rows) => {
    const text = JSON.stringify(rows);
    if (text !== asked) {
      asked = text;
      clearTimeout(timer);
      timer = rows.length && setTimeout(check, TYPING, rows, text);
    }
    const current = rejected.filter((r) => rows.some(([key, value]) => key === r.property && value === r.value));
    const warning = (r) => html`<div class="note" role="status"><p>Nova rejects <code>${r.property}=${r.value}</code>, and starts no server from such an image. It takes ${r.accepted}.</p></div>`;
    return current.length ? current.map(warning) : nothing;
  };
}
