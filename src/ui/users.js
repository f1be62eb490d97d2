// Users of the embedded identity service, their roles and their passwords.
import { Failure, IDENTITY, call, directory, every, frozen, logIn, projectName, readDirectory, session } from './api.js';
import { ask, attempt, bones, count, fail, html, labelled, menu, nothing, open, options, problem, say, update } from './ui.js';

const ROWS = 200; // the search finds the others
const PATIENCE = 20000; // ms; these calls have no Idempotency-Key, so a slow one must not go to a second host

const now = { users: null, roles: [], grants: [], error: null, search: '' };
let stop_ = () => {};

/** A change in the identity service. */
export const change = (method, path, body) => call(method, IDENTITY + path, { body, ms: PATIENCE });

async function refresh() {
  const list = async (name) => (await call('GET', `${IDENTITY}/${name}`))[name];
  try {
    [now.users, now.roles, now.grants] = await Promise.all([list('users'), list('roles'), list('role_assignments'), readDirectory()]);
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
    run: async (typed) => {
      const password = passwordOf(typed);
      await call('GET', '/v1/rights'); // renews a login that has ended, so that a 401 below is about the password
      await call('POST', `${IDENTITY}/users/${user.id}/password`, { body: { user: { password, original_password: typed.current } }, quiet: true, ms: PATIENCE }).catch((error) => {
        throw error.status === 401 ? new Failure('The current password is wrong.') : error;
      });
      await logIn({ user: user.name, password, domain: user.domain.name, project: project?.id }).catch(() => {}); // then the page asks for a login
      say('Your password is changed');
    },
  });
}

const setPassword = (user) =>
  ask({
    title: `Set the password of ${user.name}`,
    text: html`<p>This ends all logins of the user.</p>${passwordFields('New password', true)}`,
    yes: 'Set password',
    run: (typed) => change('PATCH', `/users/${user.id}`, { user: { password: passwordOf(typed) } }).then(() => say('The password is set')),
  });

// ---- roles ------------------------------------------------------------------------------------

const grantsOf = (user) => now.grants.filter((g) => g.user?.id === user.id);
const roleName = (g) => now.roles.find((r) => r.id === g.role.id)?.name ?? g.role.id;
const grantText = (g) => `${roleName(g)} on ${g.scope.project ? projectName(g.scope.project.id) : g.scope.domain ? `domain ${g.scope.domain.id}` : 'the system'}`;
const scopePath = ({ project, domain }) => (project ? `/projects/${project.id}` : domain ? `/domains/${domain.id}` : '/system');

const grant = (user, typed) => change('PUT', `/projects/${typed.project}/users/${user.id}/roles/${typed.role}`);
const revoke = (g) => change('DELETE', `${scopePath(g.scope)}/users/${g.user.id}/roles/${g.role.id}`);
/** Administrators cannot lock themselves out here. */
const mayRevoke = (g) => !isMe(g.user) || roleName(g) !== 'admin';

/** Names are unique within a domain only. */
const fullName = (record) => (record.domain_id === 'default' ? record.name : `${record.name} (domain ${record.domain_id})`);

const grantFields = () => html`${labelled('Project', html`<select name="project" required>${options([['', 'Choose…'], ...[...directory.projects.values()].map((p) => [p.id, fullName(p)])], '')}</select>`)}
  ${labelled('Role', html`<select name="role">${options(now.roles.map((r) => [r.id, r.name]), now.roles.find((r) => r.name === 'member')?.id)}</select>`)}`;

const ROLES_HINT = html`<p class="mut">A reader sees the project’s images, and a member also changes them. An admin controls all projects and hosts.</p>`;

function roles(user) {
  const form = { error: null };
  const fields = grantFields(); // made once, so that a refresh leaves the choice alone
  const run = (work) => {
    form.error = null;
    work.then(refresh, (error) => fail(form, error));
  };
  const submit = (event) => {
    event.preventDefault();
    run(grant(user, Object.fromEntries(new FormData(event.target))));
  };
  const row = (g) => html`<div class="item"><span>${grantText(g)}</span>${mayRevoke(g) ? html`<button class="btn sm" aria-label=${`Revoke ${grantText(g)}`} @click=${() => run(revoke(g))}>Revoke</button>` : nothing}</div>`;
  open(
    (close) => html`<header><h1>Roles of ${user.name}</h1></header>
      <div class="in">${problem(form.error)}<form class="inline" @submit=${submit}>${fields}<button class="btn pri">Grant</button></form>${ROLES_HINT}${grantsOf(user).map(row)}</div>
      <footer><span class="sp"></span><button class="btn" @click=${close}>Done</button></footer>`,
    { form },
  );
}

// ---- users ------------------------------------------------------------------------------------

async function createWithRole(typed) {
  const { user } = await change('POST', '/users', { user: { name: typed.name.trim(), password: passwordOf(typed), default_project_id: typed.project } });
  await grant(user, typed)
    .catch((error) => Promise.reject(Object.assign(error, { help: 'The user was created without a role. Grant it under “Roles”.' })))
    .finally(refresh);
}

const create = () =>
  ask({
    title: 'New user',
    text: html`${labelled('Name', html`<input name="name" required maxlength="255" autofocus autocomplete="off" />`)}${passwordFields('Password')}<div class="row">${grantFields()}</div>${ROLES_HINT}`,
    yes: 'Create',
    run: createWithRole,
  });

const remove = (user) =>
  ask({
    title: `Delete user ${user.name}?`,
    text: html`<p>The user’s logins and application credentials stop working. Images belong to projects, and stay.</p>`,
    yes: 'Delete',
    bad: true,
    run: () => change('DELETE', `/users/${user.id}`).then(refresh),
  });

const toggle = (user) => attempt(() => change('PATCH', `/users/${user.id}`, { user: { enabled: !user.enabled } }).then(refresh));

const actions = (user) => [
  ...(isMe(user) ? [['Change password…', changePassword]] : [['Set password…', () => setPassword(user)], [user.enabled ? 'Disable' : 'Enable', () => toggle(user)], ['Delete…', () => remove(user)]]),
  ['Application credentials…', () => import('./credentials.js').then((m) => m.credentials(user))],
];

const row = (user) => html`<tr>
  <th scope="row"><b title=${user.name}>${fullName(user)}</b></th>
  <td><span class=${`st ${user.enabled ? 'ok' : 'off'}`}>${user.enabled ? 'Enabled' : 'Disabled'}</span></td>
  <td class="text">${grantsOf(user).map((g) => html`<span class="tag">${grantText(g)}</span>`)}</td>
  <td class="act">${frozen() ? nothing : html`<span class="acts"><button class="btn sm" aria-label=${`Roles of ${user.name}`} @click=${() => roles(user)}>Roles…</button>${menu(`Actions for ${user.name}`, () => actions(user))}</span>`}</td>
</tr>`;

export function view() {
  const found = now.users?.filter((u) => u.name.toLowerCase().includes(now.search.trim().toLowerCase()));
  return html`<div class="hd"><h1>Users</h1><span class="sp"></span>${found && !frozen() ? html`<button class="btn pri" @click=${create}>New user</button>` : nothing}</div>
    ${now.error?.status || !found ? problem(now.error, refresh) : nothing}
    <div class="flt"><label class="find"><input type="search" aria-label="Search users" placeholder="Name" .value=${now.search} @input=${(e) => ((now.search = e.target.value), update())} /></label></div>
    <div class="wrap"><table class="stack">
      <thead><tr><th>User</th><th>State</th><th>Roles</th><td></td></tr></thead>
      <tbody>${found?.slice(0, ROWS).map(row) ?? bones(3, ['w3', 'w2', 'w3', 'w1'])}</tbody>
    </table></div>
    <div class="foot" role="status">${found ? `${found.length > ROWS ? `The first ${ROWS} of ` : ''}${count(found.length, 'user')}` : ''}</div>`;
}
