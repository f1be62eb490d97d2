// Logging in and out.
//
// One login is several tokens: the password gives one without a project, each project gets another, and any of them
// can make more. So the tab keeps all of them, and a logout is over only when the hosts have revoked each.
import { HOME, IDENTITY, TOKENS, call, homeAnswers } from './api.js';
import { Failure, parsed } from './failure.js';
import { replacePlace } from './place.js';
import {
  ended, hasAdminRole, holderOf, isAdmin, lastProject, reloadWith, session, setSession, tell,
} from './session.js';
import { Stopped, each, optional, pause, throwIfStopped } from './work.js';

// ---- the tokens of this tab -------------------------------------------------------------------

const HELD_TOKENS = 'tessera.tokens'; // [{token, user, ending}]
const REVOKE_AGAIN = 3000; // ms

const heldTokens = () => parsed(sessionStorage.getItem(HELD_TOKENS)) ?? [];

function storeTokens(tokens) {
  if (tokens.length) {
    sessionStorage.setItem(HELD_TOKENS, JSON.stringify(tokens));
  } else {
    sessionStorage.removeItem(HELD_TOKENS);
  }
}

const withoutToken = (token) => heldTokens().filter((held) => held.token !== token);
const holdToken = (token, user) => storeTokens([...withoutToken(token), { token, user: user.id }]);

/** Why tokens of an earlier login are still valid, or null. */
export let logoutFailure = null;
/** The hosts have not yet confirmed that all of them are revoked. */
export const loggingOut = () => heldTokens().some((held) => held.ending);

async function revoke({ token }) {
  try {
    await call('DELETE', TOKENS, { token, headers: { 'X-Subject-Token': token }, quiet: true, ms: 20000 });
  } catch (error) {
    if (![401, 404].includes(error.status)) {
      return error; // otherwise it has ended already
    }
  }
  storeTokens(withoutToken(token));
  return null;
}

let revoking = false;

/** Goes on until all that are ending are revoked. A page that is loaded again takes that up. */
export async function revokeEnding() {
  if (revoking) {
    return;
  }
  revoking = true;
  while (loggingOut()) {
    const errors = await each(
      heldTokens().filter((held) => held.ending),
      revoke,
    );
    logoutFailure = errors.find(Boolean) ?? null;
    tell();
    await pause(logoutFailure ? REVOKE_AGAIN : 0);
  }
  revoking = false;
}

function endTokens(which) {
  storeTokens(heldTokens().map((held) => (which(held) ? { ...held, ending: true } : held)));
  revokeEnding();
}

/** A login was given up before it had a project. */
export const abandonLogin = () => endTokens((held) => held.user !== session?.user.id);

// ---- logging out ------------------------------------------------------------------------------

let logouts = 0;

function leave() {
  logouts++;
  holdToken(session.token, session.user);
  endTokens(() => true);
  setSession(null);
  replacePlace(location.pathname);
}

const otherTabs = new BroadcastChannel('tessera'); // says which user logged out, in any tab
otherTabs.onmessage = (event) => event.data === session?.user.id && leave();

export function logOut() {
  otherTabs.postMessage(session.user.id);
  leave();
}

// ---- another user or project ------------------------------------------------------------------

let served = session; // the login for which the page was loaded, which stays after a logout
let wouldLoseWork = () => false;

/** f() says whether leaving the page would stop something. */
export const guardLeaving = (f) => (wouldLoseWork = f);

/** Another login gets a new page. If the page's own host cannot send one, this page forgets what it had, and stays. */
async function handOver(login) {
  const sameUser = login.user.id === served.user.id;
  const before = logouts;
  const reloads = await homeAnswers();
  if (before !== logouts) {
    return;
  }
  if (!sameUser) {
    setSession(null); // the browser must not ask whether to stay with the uploads of somebody else
  }
  if (reloads) {
    reloadWith(login, sameUser ? location.hash : '');
  } else if (!wouldLoseWork() || confirm('Leave this project? The uploads stop until you choose their files again.')) {
    served = login;
    setSession(login);
  }
}

// ---- logging in -------------------------------------------------------------------------------

async function authenticate(identity, scope) {
  const before = logouts;
  const body = { auth: { identity, scope } };
  const reply = await call('POST', TOKENS, { body, raw: true, quiet: true, token: null, ms: 20000 });
  const [token, about] = [reply.headers.get('X-Subject-Token'), JSON.parse(reply.text).token];
  about.left = Date.parse(about.expires_at) - Date.parse(about.issued_at); // whatever this computer's clock says
  holdToken(token, about.user);
  if (before !== logouts) {
    endTokens((held) => held.token === token);
    throw new Stopped();
  }
  return [token, about];
}

const describeToken = async (token) =>
  (await call('GET', TOKENS, { token, headers: { 'X-Subject-Token': token }, quiet: true, ms: 20000 })).token;

const publicUrl = (about, type) =>
  about.catalog?.find((service) => service.type === type)?.endpoints.find((e) => e.interface === 'public');

/** What may change while a token lives. */
const factsOfToken = (about) => ({
  user: about.user,
  project: about.project ?? null,
  roles: about.project || about.system ? (about.roles ?? []).map((role) => role.name) : [],
  auth: publicUrl(about, 'identity')?.url ?? `${HOME}/identity/v3`,
  region: publicUrl(about, 'image')?.region ?? 'RegionOne',
  inCatalog: !about.catalog || !!publicUrl(about, 'image'),
});

/** What the hosts say about a holder of the role admin. */
async function isAdminToken(token, { roles = [] }) {
  const asks = hasAdminRole(roles.map((role) => role.name));
  return asks && (await call('GET', '/v1/rights', { token, quiet: true, ms: 20000 })).admin;
}

async function useToken(token, about) {
  const before = logouts;
  const login = {
    token,
    expires: about.left ? Date.now() + about.left : Date.parse(about.expires_at),
    restricted: !!about.application_credential?.restricted,
    ...factsOfToken(about),
    // An administrator needs the page most while the hosts have trouble. If they refuse the status, it asks again.
    admin: await optional(isAdminToken(token, about), true),
  };
  throwIfStopped({ aborted: before !== logouts });
  if (session) {
    holdToken(session.token, session.user);
  }
  endTokens((held) => held.user !== login.user.id);
  if (served && holderOf(served) !== holderOf(login)) {
    await handOver(login);
  } else {
    served = login;
    setSession(login);
  }
}

/** Learns of a lost role, a new name or a changed catalog. */
export async function rereadLogin() {
  const token = session?.token;
  const about = token && (await optional(describeToken(token)));
  const facts = about && { ...factsOfToken(about), admin: await optional(isAdminToken(token, about), isAdmin()) };
  if (facts && session?.token === token && !ended) {
    const demoted = (isAdmin() || session.demoted) && !facts.admin;
    setSession({ ...session, ...facts, demoted });
  }
}

/** Projects of the token's user, the one that was chosen last time first. */
export async function projectsOf(token, user) {
  const { projects } = await call('GET', `${IDENTITY}/auth/projects`, { token, quiet: true, ms: 20000 });
  const isLast = (project) => Number(project.id === lastProject(user));
  return projects
    .filter((p) => p.enabled !== false)
    .sort((a, b) => isLast(b) - isLast(a) || a.name.localeCompare(b.name));
}

/** Logs in with a password; the answer is {token, projects} to choose from, or null when that is done. */
export async function logIn({ user, password, domain, project }) {
  const who = { methods: ['password'], password: { user: { name: user, password, domain: { name: domain } } } };
  return chooseProject(...(await authenticate(who, 'unscoped')), project);
}

/** With a token (of a single sign-on, say), or the id and secret of an application credential. */
export async function logInWith({ token, id, secret }) {
  if (id) {
    const who = { methods: ['application_credential'], application_credential: { id, secret } };
    return chooseProject(...(await authenticate(who)));
  }
  if (/[^!-~]/.test(token)) {
    throw new Failure('', { status: 401 }); // no header can have it
  }
  return chooseProject(token, await describeToken(token));
}

async function chooseProject(token, about, wanted) {
  if (about.project) {
    await useToken(token, about);
    return null;
  }
  const projects = await projectsOf(token, about.user);
  const one = projects.length === 1 ? projects[0] : projects.find((p) => p.id === wanted);
  if (projects.length === 0) {
    const help = 'Ask an administrator for one. To manage a domain, use the command line.';
    throw new Failure('You have no role on any project.', { help });
  }
  if (one) {
    await enter(one.id, token);
    return null;
  }
  return { token, projects };
}

/** Goes to a project with the login that has this token. */
export async function enter(project, token) {
  const scoped = await authenticate({ methods: ['token'], token: { id: token } }, { project: { id: project } }).catch(
    (error) => {
      const refusal = 'You no longer have a role on that project, it is disabled, or your login has ended.';
      throw [401, 404].includes(error.status) ? new Failure(refusal, { id: error.id }) : error;
    },
  );
  holdToken(token, scoped[1].user); // one that the user has pasted belongs to the login only from now on
  await useToken(...scoped);
}
