// The hosts' checklist for a safe setup. It is shown while a line is open.
import { call } from './api.js';
import { smallButton } from './button.js';
import { ask } from './dialog.js';
import { joinToken, witnessToken } from './hosts.js';
import { refreshHealth, takesChanges } from './status.js';
import { command, html, labelled, nothing, options } from './ui.js';

const DELAYS = [['1d', '1 day'], ['3d', '3 days'], ['7d', '7 days'], ['30d', '30 days']];

const turnOnUndelete = () =>
  ask({
    title: 'Turn on undelete',
    text: labelled('Keep deleted images for', html`<select name="value">${options(DELAYS, '7d')}</select>`, 'They use disk space until then.'),
    yes: 'Turn on',
    run: (body) => call('PUT', '/v1/settings/delete_delay', { body, ms: 20000 }).then(refreshHealth),
  });

const TITLES = { address: 'One address for clients', failover: 'Automatic failover', backup: 'A backup with data', undelete: 'Undelete' };

/** The commands for which the page has a button. */
const BUTTONS = [
  [/^tessera config set delete_delay /, 'Turn on undelete…', turnOnUndelete],
  [/^tessera cluster token create --role witness$/, 'Add a witness…', witnessToken],
  [/^tessera cluster token create$/, 'Add a host…', joinToken],
];

function remedy(line) {
  const [, text, run] = (takesChanges() && BUTTONS.find(([does]) => does.test(line.command))) || [];
  return text ? html`<div class="do">${smallButton(text, run)}</div>` : command(line.command);
}

const row = (line) => html`<li>
  <b class=${`st ${line.done ? 'ok' : 'off'}`}>${TITLES[line.item] ?? line.item}: ${line.done ? 'done' : 'open'}</b>
  <p>${line.text}</p>${line.done ? nothing : remedy(line)}</li>`;

export const unfinished = (s) => !!s.setup?.some((line) => !line.done);
export const checklist = (s) => (unfinished(s) ? html`<section class="card setup"><h2>Finish the setup</h2><ul>${s.setup.map(row)}</ul></section>` : nothing);
