// Users of the embedded identity service, their roles and their passwords.
import { IDENTITY, call, changeIdentity, frozen } from './api.js';
import { button, formFor, smallButton, submitButton } from './button.js';
import { ask, attempt, doneButton, ifStopped, open, workIn } from './dialog.js';
import { directory, projectName, readDirectory } from './directory.js';
import { Failure, ifTaken, reworded } from './failure.js';
import { logIn } from './login.js';
import { place, searchFor } from './place.js';
import { hasAdminRole, onForget, session } from './session.js';
import {
  bones, html, labelled, menu, note, nothing, notify, options, problem, say, update,
} from './ui.js';
import { count } from './words.js';
import { every, optional } from './work.js';

const ROWS = 200; // the search finds the others

const now = { users: null, roles: [], grants: [], domains: [], error: null };
let stop_ = () => {};

onForget(() => (now.users = null));

async function refresh() {
  const list = async (name) => (await call('GET', `${IDENTITY}/${name}`))[name];
  try {
    const lists = ['users', 'roles', 'role_assignments', 'domains'].map(list);
    [now.users, now.roles, now.grants, now.domains] = await Promise.all([...lists, readDirectory()]);
    now.users.sort((a, b) => a.name.localeCompare(b.name));
    now.error = null;
  } catch (error) {
    now.error = error;
  }
  update();
}

export function start() {
  stop_ = every(10000, refresh);
}
export const stop = () => stop_();

const isMe = (user) => user.id === session.user.id;

// ---- passwords --------------------------------------------------------------------------------

const passwordFields = (label, first) => html`<div class="row">
  ${labelled(label, html`<input name="password" type="password" required autocomplete="new-password" ?autofocus=${first} />`)}
  ${labelled('Repeat password', html`<input name="repeated" type="password" required autocomplete="new-password" />`)}
</div>`;

function passwordOf(typed) {
  if (typed.password !== typed.repeated) {
    throw new Failure('The two passwords differ.');
  }
  return typed.password;
}

/** The change ends all logins of the user, so this tab logs in again. */
export function changePassword() {
  const { user, project } = session;
  ask({
    title: 'Change your password',
    text: html`${labelled('Current password', html`<input name="current" type="password" required autofocus autocomplete="current-password" />`)}${passwordFields('New password')}`,
    yes: 'Change password',
    run: async (typed, signal) => {
      const password = passwordOf(typed);
      await call('GET', '/v1/rights'); // renews a login that has ended, so that a 401 below is about the password
      await call('POST', `${IDENTITY}/users/${user.id}/password`, { body: { user: { password, original_password: typed.current } }, quiet: true, ms: 20000, signal }).catch((error) => {
        throw error.status === 401 ? new Failure('The current password is wrong.') : error;
      });
      say('Your password is changed');
      const again = { user: user.name, password, domain: user.domain.name, project: project?.id };
      await logIn(again).catch((error) => notify(`Your password is changed. Log in with the new one. ${error.message}`));
    },
  });
}

const setPassword = (user) =>
  ask({
    title: `Set the password of ${user.name}`,
    text: html`<p>This ends all logins of the user.</p>${passwordFields('New password', true)}`,
    yes: 'Set password',
    run: (typed, signal) => changeIdentity('PATCH', `/users/${user.id}`, { user: { password: passwordOf(typed) } }, signal).then(() => say('The password is set')),
  });

// ---- roles ------------------------------------------------------------------------------------

const grantsOf = (user) => now.grants.filter((g) => g.user?.id === user.id);
const roleName = (g) => now.roles.find((r) => r.id === g.role.id)?.name ?? g.role.id;
const domainName = (id) => now.domains.find((d) => d.id === id)?.name ?? id;
const grantText = (g) => `${roleName(g)} on ${g.scope.project ? projectName(g.scope.project.id) : g.scope.domain ? `domain ${domainName(g.scope.domain.id)}` : 'the system'}`;
const scopePath = ({ project, domain }) => (project ? `/projects/${project.id}` : domain ? `/domains/${domain.id}` : '/system');

const grant = (user, typed, signal) =>
  changeIdentity('PUT', `/projects/${typed.project}/users/${user.id}/roles/${typed.role}`, undefined, signal);
/** Administrators cannot lock themselves out here. */
const mayRevoke = (g) => !isMe(g.user) || !hasAdminRole([roleName(g)]);

/** Names are unique within a domain only. */
const fullName = (record) => (record.domain_id === 'default' ? record.name : `${record.name} (domain ${domainName(record.domain_id)})`);

const grantFields = () => html`${labelled('Project', html`<select name="project" required>${options([['', 'Choose…'], ...[...directory.projects.values()].map((p) => [p.id, p.label])], '')}</select>`)}
  ${labelled('Role', html`<select name="role">${options(now.roles.map((r) => [r.id, r.name]), now.roles.find((r) => r.name === 'member')?.id)}</select>`)}`;

const ROLES_HINT = html`<p class="mut">A reader sees the project’s images, and a member also changes them. An admin controls all projects and hosts.</p>`;

function roles(user) {
  const form = { error: null };
  const fields = grantFields(); // made once, so that a refresh leaves the choice alone
  const submit = (typed) => {
    const undone = `The role was not granted to ${user.name}, because you canceled.`;
    return workIn(form, (signal) => grant(user, typed, signal).catch(ifStopped(undone)).finally(refresh));
  };
  const revoke = (g) => smallButton('Revoke…', () => askAbout(LOSSES.revoke, user, g), `Revoke ${grantText(g)}`);
  const row = (g) => html`<div class="item"><span>${grantText(g)}</span>${mayRevoke(g) ? revoke(g) : nothing}</div>`;
  open(
    (close) => html`<header><h1>Roles of ${user.name}</h1></header>
      <div class="in">${problem(form.error)}${formFor(submit, [fields, submitButton('Grant')], 'inline')}${ROLES_HINT}${grantsOf(user).map(row)}</div>
      <footer><span class="sp"></span>${doneButton(form, close)}</footer>`,
    { form },
  );
}

// ---- users ------------------------------------------------------------------------------------

/** The role follows although the dialog may be closed by then, because a user without one cannot log in. */
async function createWithRole(typed, signal) {
  const wanted = { name: typed.name.trim(), password: passwordOf(typed), default_project_id: typed.project };
  const lacking = (how) => `The user ${how} created without a role. Look at the list, and grant it under “Roles”.`;
  try {
    const { user } = await changeIdentity('POST', '/users', { user: wanted }, signal)
      .catch(ifTaken('user', wanted.name))
      .catch((error) => Promise.reject(error.outcomeUnknown ? reworded(error, error.message, lacking('may have been')) : error));
    await grant(user, typed).catch((error) => Promise.reject(reworded(error, error.message, lacking('was'))));
  } finally {
    await refresh();
  }
}

const create = () =>
  ask({
    title: 'New user',
    text: html`${labelled('Name', html`<input name="name" required maxlength="255" autofocus autocomplete="off" />`)}${passwordFields('Password')}<div class="row">${grantFields()}</div>${ROLES_HINT}`,
    yes: 'Create',
    run: createWithRole,
  });

/** The changes that delete application credentials for good: their question, which credentials, and the call. */
const LOSSES = {
  disable: {
    title: (user) => `Disable user ${user.name}?`,
    text: 'The user’s logins end, and all of the user’s application credentials are deleted. Enabling the user does not bring them back.',
    yes: 'Disable',
    takes: () => true,
    call: (user, g, signal) => changeIdentity('PATCH', `/users/${user.id}`, { user: { enabled: false } }, signal),
  },
  remove: {
    title: (user) => `Delete user ${user.name}?`,
    text: 'The user’s logins and application credentials stop working. Images belong to projects, and stay.',
    yes: 'Delete',
    takes: () => true,
    call: (user, g, signal) => changeIdentity('DELETE', `/users/${user.id}`, undefined, signal),
  },
  revoke: {
    title: (user, g) => `Revoke ${grantText(g)} from ${user.name}?`,
    text: 'All application credentials that the user has for that project are deleted. Granting the role again does not bring them back.',
    yes: 'Revoke',
    takes: (credential, g) => credential.project_id === g.scope.project?.id,
    call: (user, g, signal) => changeIdentity('DELETE', `${scopePath(g.scope)}/users/${user.id}/roles/${g.role.id}`, undefined, signal),
  },
};

/** `g` is the grant, if the change is about one. The question can be answered when it has named what is lost. */
function askAbout(loss, user, g) {
  let named = null;
  optional(call('GET', `${IDENTITY}/users/${user.id}/application_credentials`)).then((reply) => {
    const names = reply?.application_credentials.filter((c) => loss.takes(c, g)).map((c) => c.name);
    const text = names?.length ? `These are lost: ${names.join(', ')}.` : 'The page could not read which they are.';
    named = names?.length === 0 ? html`<p class="mut">There are none at present.</p>` : note(text);
    update();
  });
  ask({
    title: loss.title(user, g),
    text: () => html`<p>${loss.text}</p>${named ?? html`<p class="mut">Reading the credentials…</p>`}`,
    yes: loss.yes,
    bad: true,
    ready: () => !!named,
    run: (values, signal) => loss.call(user, g, signal).finally(refresh),
  });
}

const enable = (user) => attempt(() => changeIdentity('PATCH', `/users/${user.id}`, { user: { enabled: true } }).finally(refresh));

const actions = (user) => [
  isMe(user) ? ['Change password…', changePassword] : ['Set password…', () => setPassword(user)],
  !isMe(user) && (user.enabled ? ['Disable…', () => askAbout(LOSSES.disable, user)] : ['Enable', () => enable(user)]),
  !isMe(user) && ['Delete…', () => askAbout(LOSSES.remove, user)],
  ['Application credentials…', () => import('./credentials.js').then((m) => m.credentials(user))],
];

const row = (user) => html`<tr data-row=${user.id}>
  <th scope="row"><b title=${user.name}>${fullName(user)}</b></th>
  <td><span class=${`st ${user.enabled ? 'ok' : 'off'}`}>${user.enabled ? 'Enabled' : 'Disabled'}</span></td>
  <td class="text">${grantsOf(user).map((g) => html`<span class="tag">${grantText(g)}</span>`)}</td>
  <td class="act">${frozen() ? nothing : html`<span class="acts">${smallButton('Roles…', () => roles(user), `Roles of ${user.name}`)}${menu(`Actions for ${user.name}`, () => actions(user))}</span>`}</td>
</tr>`;

export function view() {
  const { q = '' } = place.params;
  const found = now.users?.filter((u) => u.name.toLowerCase().includes(q.trim().toLowerCase()));
  return html`<div class="hd"><h1>Users</h1><span class="sp"></span>${found && !frozen() ? button('New user', create, { look: 'btn pri' }) : nothing}</div>
    ${now.error?.status || !found ? problem(now.error, refresh) : nothing}
    <div class="flt"><label class="find"><input type="search" aria-label="Search users" placeholder="Name" .value=${q} @input=${searchFor} /></label></div>
    <div class="wrap"><table class="stack">
      <thead><tr><th>User</th><th>State</th><th>Roles</th><td></td></tr></thead>
      <tbody>${found?.slice(0, ROWS).map(row) ?? bones(3, ['w3', 'w2', 'w3', 'w1'])}</tbody>
    </table></div>
    <div class="foot" role="status">${found ? `${found.length > ROWS ? `The first ${ROWS} of ` : ''}${count(found.length, 'user')}` : ''}</div>`;
}
