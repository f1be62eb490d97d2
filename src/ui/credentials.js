// Application credentials, with which programs log in without a user's password.
import { IDENTITY, call, changeIdentity, frozen } from './api.js';
import { button, formFor, smallButton, submitButton } from './button.js';
import { caAdvice, caButton, readCa, trust } from './cli.js';
import { ask, fail, open, workIn } from './dialog.js';
import { directory, projectName } from './directory.js';
import { ifTaken } from './failure.js';
import { session } from './session.js';
import { shCredential } from './shell.js';
import { command, copyButton, html, labelled, nothing, options, problem, update } from './ui.js';
import { day } from './words.js';

const DAY = 86400000;
const LIVES = [['30', '30 days'], ['90', '90 days'], ['365', '1 year'], ['', 'No limit']];

/** Keystone leaves the Z out of this time. */
const endOf = (c) => Date.parse(c.expires_at.replace(/Z?$/, 'Z'));

function about(c) {
  const end = c.expires_at ? `${endOf(c) < Date.now() ? 'expired' : 'expires'} ${day(endOf(c))}` : 'does not expire';
  return `${c.roles.map((r) => r.name).join(', ')} on ${projectName(c.project_id)}; ${end}`;
}

const variables = (c) => `${shCredential(session, c, trust()).join('\n')}\n`;

const secret = (c) => html`<p role="status">Copy the login now, because its secret is not shown again.</p>
  <div class="lab">Login for ${c.name}<span class="sp"></span>${copyButton(variables(c), 'login')}</div>
  <pre id="credential" class="whole">${variables(c)}</pre>
  ${caAdvice()}${trust() ? html`<p>${caButton()}</p>` : nothing}`;

const dialog = (title, body) => (close) => html`<header><h1>${title}</h1></header><div class="in">${body()}</div><footer><span class="sp"></span>${button('Done', close)}</footer>`;

const inKeystone = () => html`<p>Keystone keeps your application credentials. Manage them there:</p>
  ${command('openstack application credential list')}${command('openstack application credential create NAME')}`;

/** Administrators can list and delete those of other users, but everybody creates only their own. */
export function credentials(user = session.user) {
  if (!directory.embedded) {
    open(dialog('Application credentials', inKeystone));
    return;
  }
  const path = `/users/${user.id}/application_credentials`;
  const form = { list: null, made: null, error: null, busy: false };
  const mayChange = () => !frozen() && !session.restricted;
  const read = () => call('GET', IDENTITY + path).then((reply) => ((form.list = reply.application_credentials), update()), (error) => fail(form, error));

  async function create({ name, role, days }, element) {
    const wanted = { name: name.trim(), ...(role && { roles: [{ name: role }] }), ...(days && { expires_at: new Date(Date.now() + Number(days) * DAY).toISOString() }) };
    const work = async (signal) => {
      form.made = (await changeIdentity('POST', path, { application_credential: wanted }, signal).catch(ifTaken('credential', wanted.name))).application_credential;
      element.elements.name.value = '';
      return form.made;
    };
    await workIn(form, work, secret);
    await read();
  }

  const remove = (c) =>
    ask({
      title: `Delete ${c.name}?`,
      text: html`<p>Programs that use this credential can no longer log in, and their logins end.</p>`,
      yes: 'Delete',
      bad: true,
      run: async (values, signal) => {
        await changeIdentity('DELETE', `${path}/${c.id}`, undefined, signal);
        form.made = form.made?.id === c.id ? null : form.made;
        await read();
      },
    });

  // Made once, so that a refresh leaves the choices alone.
  const fields = html`${labelled('Name', html`<input name="name" required maxlength="255" autocomplete="off" />`)}
    ${labelled('Role', html`<select name="role">${options([['', 'All of mine'], ...session.roles.map((r) => [r, r])], '')}</select>`)}
    ${labelled('Valid for', html`<select name="days">${options(LIVES, '365')}</select>`)}`;
  const creation = () => html`<p>A program logs in to the project ${session.project.name} with a credential, and needs no password.</p>
    ${formFor(create, [fields, submitButton('Create', { disabled: form.busy })], 'inline')}`;
  const row = (c) => html`<div class="item"><span><b>${c.name}</b> <span class="mut">${about(c)}</span><br /><span class="mono mut">${c.id}</span></span>
    ${mayChange() ? smallButton('Delete…', () => remove(c), `Delete ${c.name}`) : nothing}</div>`;
  const body = () => html`${problem(form.error)}
    ${frozen() ? html`<div class="note"><p>Credentials cannot be created or deleted now, because the hosts accept no changes.</p></div>` : nothing}
    ${session.restricted ? html`<p>To create or delete credentials, log in with your password.</p>` : nothing}
    ${user.id === session.user.id && session.project && mayChange() ? creation() : nothing}
    ${form.made ? secret(form.made) : nothing}${form.list?.length === 0 ? html`<p class="mut">There are none.</p>` : form.list?.map(row)}`;
  read();
  readCa();
  open(dialog(`Application credentials of ${user.name}`, body), { wide: true, form });
}
