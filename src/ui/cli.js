// The dialog with commands to copy.
import { call } from './api.js';
import { button } from './button.js';
import { open } from './dialog.js';
import { directory } from './directory.js';
import { session } from './session.js';
import { CA_FILE, psLogin, shLogin } from './shell.js';
import { copyButton, html, nothing, saveFrom, update } from './ui.js';
import { optional } from './work.js';

const cli = { ca: null, tool: 'openstack' };

const create = (more) => `openstack image create --progress --private ${more}\n  --disk-format qcow2 --file `;

/** For each tool: its login, and what stands before the file and before the name. All make a private image. */
const TOOLS = {
  openstack: [shLogin, create('\\'), ' '],
  tessera: [shLogin, 'tessera image upload --private ', ' --name '],
  PowerShell: [psLogin, create('`'), ' '],
};

export const trust = () => (!cli.ca ? '' : directory.embedded ? 'alone' : 'joined');

/** Browsers add ".txt" to the name of a text. */
function save(name, data) {
  const url = URL.createObjectURL(new Blob([data], { type: 'application/octet-stream' }));
  saveFrom(url, name);
  setTimeout(() => URL.revokeObjectURL(url), 10000);
}

const toolButton = (tool) =>
  button(tool, () => ((cli.tool = tool), update()), { look: '', pressed: cli.tool === tool });

function importCommand([, before, between]) {
  const [file, name] = ['image.qcow2', 'my-image'];
  return html`<div class="lab">Import the image<span class="sp"></span>
      ${copyButton(`${before}${file}${between}${name}\n`, 'import')}</div>
    <pre id="cli-import">${before}<em>${file}</em>${between}<em>${name}</em></pre>`;
}

const CA_ADVICE = {
  alone: `Download ${CA_FILE} first.`,
  joined: `Download ${CA_FILE} first. These lines join it with the CAs that your computer already trusts.`,
};

/** Where the certificate is the operator's own, clients trust it without our help. */
export async function readCa() {
  cli.ca = await optional(call('GET', '/ui/ca.pem', { token: null, quiet: true }), cli.ca);
  update();
}

export const caAdvice = () => (trust() ? html`<p>${CA_ADVICE[trust()]}</p>` : nothing);

export const caButton = () => (cli.ca ? button(`Download ${CA_FILE}`, () => save(CA_FILE, cli.ca)) : nothing);

function dialog(adds, close) {
  const login = TOOLS[cli.tool][0](session, trust());
  const openrc = () => save('openrc', `${shLogin(session, trust()).join('\n')}\n`);
  return html`<header>
      <h1>${adds ? 'Import with CLI' : 'Log in with CLI'}</h1><span class="sp"></span>
      <div class="seg" role="group" aria-label="Command">${Object.keys(TOOLS).map(toolButton)}</div>
    </header>
    <div class="in">
      ${caAdvice()}
      <div class="lab">Log in as ${session.user.name}${session.project ? ` to ${session.project.name}` : ''}
        <span class="sp"></span>${copyButton(() => `${login.join('\n')}\n`, 'login')}</div>
      <pre id="cli-login">${`${login.slice(0, -1).join('\n')}\n`}<mark>${login.at(-1)}</mark></pre>
      ${adds ? importCommand(TOOLS[cli.tool]) : nothing}
    </div>
    <footer>
      ${button('Download openrc', openrc)}
      ${caButton()}
      <span class="sp"></span>${button('Done', close, { look: 'btn pri' })}
    </footer>`;
}

/** `adds`: whether the user may add images, not only see them. */
export function openCli(adds = true) {
  readCa();
  open((close) => dialog(adds, close), { wide: true });
}
