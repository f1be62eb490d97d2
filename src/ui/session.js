// Who is logged in. login.js changes that.
//
// Uploads, imports, dialogs and waiting requests all use the present login. So whatever was begun for one user in one
// project ends before the page serves another one.
import { parsed } from './failure.js';

const LOGIN = 'tessera';
const NEXT_LOGIN = 'tessera.next'; // the login that a page has handed over
const HANDED_OVER = '?login'; // in the address of the page that is to take it

const NEEDS_STORAGE =
  'This page needs the browser’s storage to keep your login. ' +
  'Allow cookies and site data for this address, and reload the page.';

/** A browser that blocks cookies refuses its storage too. Nothing of the page can run then, not even its drawing. */
function requireStorage() {
  try {
    [sessionStorage, localStorage].forEach((storage) => storage.getItem(LOGIN));
  } catch (error) {
    const card = Object.assign(document.createElement('main'), { className: 'card login', role: 'alert' });
    card.append(NEEDS_STORAGE);
    document.getElementById('app').append(card);
    throw error;
  }
}
requireStorage();

function storeLogin(login) {
  sessionStorage.setItem(LOGIN, JSON.stringify(login));
  localStorage.setItem('tessera.domain', login.user.domain.name);
  if (login.project) {
    localStorage.setItem(`tessera.project.${login.user.id}`, login.project.id);
  }
}

export const lastDomain = () => localStorage.getItem('tessera.domain') ?? 'Default';
export const lastProject = (user) => localStorage.getItem(`tessera.project.${user.id}`);

/** If the user has declined to leave a page, its handover is still stored. A later reload must not take that. */
function storedLogin() {
  const next = location.search === HANDED_OVER && parsed(sessionStorage.getItem(NEXT_LOGIN));
  sessionStorage.removeItem(NEXT_LOGIN);
  if (location.search === HANDED_OVER) {
    history.replaceState(null, '', location.pathname + location.hash);
  }
  if (next) {
    storeLogin(next);
  }
  return parsed(sessionStorage.getItem(LOGIN));
}

/** {token, expires, user, project, roles, admin, restricted, auth, region, inCatalog, demoted}, or null. */
export let session = storedLogin();
/** The login ended: it is asked for over the page, which keeps what it shows. */
export let ended = false;

/** The same for all logins of one user in one project. */
export const holderOf = (login) => login && `${login.user.id} ${login.project?.id}`;

// The hosts compare the names of roles in any letter case.
export const hasAdminRole = (roles) => roles.some((role) => role.toLowerCase() === 'admin');
/** The hosts say so, because a policy file may exclude holders of that role. */
export const isAdmin = () => !!session?.admin;
/** Nothing but a reader: usually that role changes and downloads nothing. */
export const isReader = () => !!session?.roles.length && session.roles.every((r) => r.toLowerCase() === 'reader');

const changeListeners = [];
/** Calls f when the login, the connection or the health has changed. */
export const onChange = (f) => changeListeners.push(f);
export const tell = () => changeListeners.forEach((f) => f());

const forgetListeners = [];
/** Calls f when what was read or begun for a user in a project has to go. */
export const onForget = (f) => forgetListeners.push(f);

let renewed = null; // resolves when an ended login was renewed, or given up
let resolveRenewed = () => {};

export function setSession(login) {
  const forgets = session && holderOf(session) !== holderOf(login);
  session = login;
  if (login) {
    storeLogin(login);
  } else {
    [LOGIN, NEXT_LOGIN].forEach((key) => sessionStorage.removeItem(key));
  }
  ended = false;
  if (forgets) {
    forgetListeners.forEach((f) => f());
  }
  resolveRenewed();
  tell();
}

/** Loads the page again with that login. While uploads run, the browser asks; if the user stays, nothing changes. */
export function reloadWith(login, hash) {
  sessionStorage.setItem(NEXT_LOGIN, JSON.stringify(login));
  location.replace(HANDED_OVER + hash);
}

/** Resolves once there is another login than that with @token, or none. */
export function waitForLogin(token) {
  if (!session || session.token !== token) {
    return Promise.resolve();
  }
  if (!ended) {
    ended = true;
    renewed = new Promise((resolve) => (resolveRenewed = resolve));
    tell();
  }
  return renewed;
}
