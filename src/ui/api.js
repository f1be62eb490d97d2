// One login, several hosts: every request of the page goes through here. A host that does not answer is
// replaced by the next one; a login that ended is asked for again, and the request then goes on.
//
// Uploads, imports, dialogs and waiting requests all use the present login. So a page serves one user in one project for as
// long as it lives, and hands any other login over to a new page.

/** What went wrong, in a sentence, what helps, and the id that the host's log has. */
export class Failure extends Error {
  constructor(message, { help = '', status = 0, id = '', reason = '' } = {}) {
    super(message);
    this.help = help;
    this.status = status;
    this.id = id;
    this.reason = reason; // the service's word for programs, which never read the message
  }
}

const KEY = 'tessera';
const read = (store, key) => {
  try {
    return JSON.parse(store.getItem(key));
  } catch {
    return null;
  }
};

const NEXT = `${KEY}.next`; // the login that a page has handed over
const HANDED_OVER = '?login'; // in the address of the page that is to take it

/** If the user has declined to leave a page, its handover is still stored. A later reload must not take that. */
function storedLogin() {
  const next = location.search === HANDED_OVER && read(sessionStorage, NEXT);
  sessionStorage.removeItem(NEXT);
  if (location.search === HANDED_OVER) {
    history.replaceState(null, '', location.pathname + location.hash);
  }
  if (next) {
    storeLogin(next);
  }
  return read(sessionStorage, KEY);
}

function storeLogin(login) {
  sessionStorage.setItem(KEY, JSON.stringify(login));
  if (login.project) {
    localStorage.setItem(`${KEY}.project.${login.user.id}`, login.project.id);
  }
}

/** {token, expires, user, project, domain, roles, restricted}; null before the first login. */
export let session = storedLogin();
/** The login ended: it is asked for over the page, which keeps what it shows. */
export let ended = false;
/** Seconds since the host that answered last heard of a majority; 0: it hears of one. */
export let stale = 0;
/** Since when no host answers (ms), or 0. */
export let lost = 0;
/** Where this page comes from; behind a proxy there may be a path before /ui/. */
export const HOME = location.origin + location.pathname.replace(/\/ui\/.*/, '');
export let hosts = [HOME];
/** Hosts that run, but that this browser does not reach: it may not trust their certificates, or have no route to them. */
export let unreached = [];
const answered = new Set(); // the addresses that have answered this page

export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Runs f for each item, a few at a time: a browser lets the others wait, and their time is over before they are sent. */
export async function each(items, f) {
  const left = items.map((item, n) => [item, n]);
  const results = [];
  const lane = async () => {
    for (let next; (next = left.shift()); ) {
      results[next[1]] = await f(...next);
    }
  };
  await Promise.all(Array.from({ length: 5 }, lane));
  return results;
}

const listeners = new Set();
export const onChange = (f) => listeners.add(f);
const tell = () => listeners.forEach((f) => f());

const tabs = new BroadcastChannel(KEY); // says which user logged out, in any tab
tabs.onmessage = (event) => event.data === session?.user.id && leave();

let served = session; // the page's first login, which stays after a logout

function set(value) {
  session = value;
  if (value) {
    storeLogin(value);
    served ??= value;
  } else {
    sessionStorage.clear();
  }
  ended = false;
  goOn(null);
  tell();
}

/** While uploads run, the browser asks whether to leave. If the user stays, nothing has changed. But another user must not stay. */
function handOver(login) {
  const sameUser = login.user.id === served.user.id;
  if (!sameUser) {
    set(null);
  }
  sessionStorage.setItem(NEXT, JSON.stringify(login));
  location.replace(HANDED_OVER + (sameUser ? location.hash : ''));
}

/** Ends the login here, and on the hosts. */
function leave() {
  const token = session.token;
  set(null);
  location.hash = '';
  return call('DELETE', AUTH + 'tokens', { token, headers: { 'X-Subject-Token': token }, quiet: true }).catch(() => {});
}

/** Nothing but a reader: usually that role changes and downloads nothing. */
export const isReader = () => !!session?.roles.length && session.roles.every((r) => r === 'reader');
export const isAdmin = () => !!session?.roles.includes('admin');

// ---- requests ---------------------------------------------------------------------------------

const PATIENCE = 5000; // for an answer; no host answers within ten seconds: that is said
const SLOW = 1000; // after which another host is asked, too

let at = 0; // the host that answered last
let heard = Date.now(); // when that was
/** Its address. */
export const site = () => hosts[at] ?? HOME;

export function newKey() {
  return [...crypto.getRandomValues(new Uint8Array(16))].map((b) => b.toString(16).padStart(2, '0')).join('');
}

/** Hosts give every reply a request id. One without it is from a proxy, or from another service at that address. */
export const fromHost = (reply) => !!reply.headers.get('x-openstack-request-id');
/** A proxy has lost its patience or its connection. 499 is what Traefik says, and 524 Cloudflare. */
export const proxyGaveUp = (reply) => [408, 499, 502, 504, 524].includes(reply.status) && !fromHost(reply);

async function askHost(base, path, init, ms) {
  const reply = await fetch(base + path, { ...init, signal: AbortSignal.timeout(ms), credentials: 'omit', cache: 'no-store' });
  if (proxyGaveUp(reply) || (base !== HOME && !fromHost(reply))) {
    throw new Failure(`No host answers at ${base}.`);
  }
  answered.add(base);
  unreached = unreached.filter((url) => url !== base);
  // The body too: a host may die in the middle of it.
  return { status: reply.status, headers: reply.headers, ...(reply.status === 206 ? { data: await reply.arrayBuffer() } : { text: await reply.text() }) };
}

/**
 * The first answer that is something else than "not now", and not of a host that was removed; undefined when no host answers. A host that is slow to
 * answer is not waited for: the next one is asked, too, with the same Idempotency-Key, so that a change is made once.
 */
function send(path, init, ms) {
  const first = at;
  return new Promise((resolve) => {
    let refused;
    let asked = 0;
    let open = 0;
    let timer = 0;
    let over = false;
    const next = () => {
      clearTimeout(timer);
      if (asked === hosts.length) {
        return open || resolve(refused);
      }
      const k = (first + asked++) % hosts.length;
      // A firewall may drop what is sent to such a host. That must not hold up a refusal, nor a call that may take long.
      if (unreached.includes(hosts[k]) && (refused || ms > PATIENCE)) {
        return next();
      }
      open++;
      timer = ms > PATIENCE ? 0 : setTimeout(next, SLOW);
      return askHost(hosts[k], path, init, ms).then(
        (reply) => {
          open--;
          if (reply.status === 503 || reply.headers.get('X-Tessera-Removed') !== null) {
            refused ??= reply;
            return next();
          }
          clearTimeout(timer);
          at = over ? at : k;
          over = true;
          return resolve(reply);
        },
        () => (open--, next()),
      );
    };
    next();
  });
}

const help = {
  403: 'Somebody with more rights has to do this.',
  409: 'Look at its present state, then try again.',
  413: 'Delete images that nobody needs, and purge them if they are kept. Or ask an administrator for more room.',
  415: 'Choose the format that the file has, or another file.',
  429: 'Wait a little, then try again.',
  500: 'Try again; if it stays so, give the request id to an administrator.',
  503: 'It works again as soon as the hosts have a quorum. Nothing was changed.',
};

const UNSAFE = 'Make one ordinary file of the disk, say with “qemu-img convert -O qcow2 OLD NEW”, and upload that.';

/** From {status, text, headers}: what the service said, and what helps. */
export function failure(reply) {
  let [said, reason] = ['', ''];
  try {
    const body = JSON.parse(reply.text);
    said = body.error?.message ?? body.message ?? '';
    reason = body.error?.reason ?? '';
  } catch {
    said = reply.status === 413 ? 'A proxy between this browser and the library refuses so large a request.' : ''; // not our host's own words
  }
  const wait = reply.headers.get('Retry-After');
  const unsafe = ['unsafe', 'vmdk_part'].includes(reason);
  return new Failure(said || `The service answered with ${reply.status}.`, {
    status: reply.status,
    reason,
    help: unsafe ? UNSAFE : reply.status === 429 && wait > 1 ? `Try again in ${wait} s.` : help[reply.status],
    id: reply.headers.get('x-openstack-request-id') ?? '',
  });
}

// ---- when nothing answers ---------------------------------------------------------------------

// A browser without the cluster's CA accepts one certificate at a time, which its user has confirmed. When the virtual IP
// moves, or the host renews its certificate, every request fails as if the hosts were down. Only a reload brings the
// browser's warning back, where the user can confirm the new certificate.

let certificateRefused = false;
let examining = null;

/**
 * Browsers do not tell a script why a request has failed. But when Chromium cannot fetch a service worker, here one that does not
 * exist, a bad certificate is a SecurityError, and a dead address is not. That holds for a confirmed certificate too, so an
 * ordinary request must fail as well.
 */
async function examineLoss() {
  const allowed = await navigator.serviceWorker?.getRegistrations().catch(() => null); // a browser's settings can cause that error too
  const refusal = allowed && (await navigator.serviceWorker.register('no-worker.js').catch((error) => error));
  const fails = () => askHost(HOME, '/health', {}, PATIENCE).then(() => false, (error) => error.name === 'TypeError');
  certificateRefused = refusal?.name === 'SecurityError' && (await fails()) && !!lost;
  examining = null;
  tell();
}

const NEW_CERTIFICATE = {
  title: 'This address has a new certificate.',
  text: 'The address has moved to another host, or its host has renewed the certificate. Reload the page, and confirm the browser’s warning.',
};
const SILENT_ADDRESS = {
  title: 'This address does not answer.',
  text: 'It may be moving to another host, whose certificate this browser has not accepted. If this lasts, reload the page, and confirm the browser’s warning.',
};

/** {title, text} if the page has lost its connection although the hosts may be well, and otherwise null. */
export function cutOff() {
  if (!lost) {
    return null;
  }
  const others = hosts.slice(1);
  return certificateRefused ? NEW_CERTIFICATE : others.length && !others.some((url) => answered.has(url)) ? SILENT_ADDRESS : null;
}

function noHost() {
  const tried = `Tried: ${hosts.map((h) => new URL(h).host).join(', ')}. Check the network, reload the page, or ask an administrator to start the hosts.`;
  return new Failure(cutOff()?.title ?? 'No host of the library answers.', { help: cutOff()?.text ?? tried });
}

// ---- calls ------------------------------------------------------------------------------------

let loggedIn = null; // resolves when an ended login was renewed, or given up
let goOn = (_) => {};

/** Resolves once there is another login than that with @token, or none. */
export function waitForLogin(token) {
  if (!session || session.token !== token) {
    return Promise.resolve();
  }
  if (!ended) {
    ended = true;
    loggedIn = new Promise((resolve) => (goOn = resolve));
    tell();
  }
  return loggedIn;
}

/**
 * One call; its JSON answer (or text; null without a body).
 * `raw`: the whole reply; `quiet`: do not ask for a login; `only`: the address of the one host to ask; `key`: the Idempotency-Key of a change that may be repeated.
 * @param {string} method
 * @param {string} path
 * @param {{body?: any, headers?: Record<string, string>, raw?: boolean, token?: string | null, quiet?: boolean, ms?: number, only?: string, key?: string}} [options]
 * @returns {Promise<any>}
 */
export async function call(method, path, { body, headers = {}, raw = false, token = session?.token, quiet = false, ms = PATIENCE, only = '', key = newKey() } = {}) {
  const change = method !== 'GET' && !path.startsWith('/identity');
  const init = { method, headers: { Accept: 'application/json', ...headers } };
  if (body !== undefined) {
    init.headers['Content-Type'] ??= 'application/json';
    init.body = JSON.stringify(body);
  }
  if (change) {
    init.headers['Idempotency-Key'] = key;
  }
  for (;;) {
    if (token) {
      init.headers['X-Auth-Token'] = token;
    }
    const reply = await (only ? askHost(only, path, init, ms).catch(() => {}) : send(path, init, ms));
    if (!reply) {
      if (!only) {
        lost ||= heard;
        tell();
        await Promise.race([(examining ??= examineLoss()), pause(SLOW)]);
      }
      throw noHost();
    }
    heard = Date.now();
    const age = reply.headers.get('X-Tessera-Stale');
    if (age !== null || (method === 'GET' && path.startsWith('/v2/'))) {
      stale = Number(age ?? 0); // other answers do not tell
    }
    if (lost) {
      lost = 0;
      certificateRefused = false;
      tell();
    }
    if (reply.status === 401 && !quiet && session) {
      await waitForLogin(token);
      token = session?.token;
      if (!token) {
        throw failure(reply);
      }
      continue;
    }
    if (reply.status >= 400) {
      throw failure(reply);
    }
    const json = reply.headers.get('Content-Type')?.includes('json');
    return raw ? reply : json && reply.text ? JSON.parse(reply.text) : reply.text || null;
  }
}

const PATCH = { 'Content-Type': 'application/openstack-images-v2.1-json-patch' };
/** Changes an image. */
export const patch = (image, operations) => call('PATCH', `/v2/images/${image}`, { body: operations, headers: PATCH });

/** The newest import of an image. */
export async function lastTask(image) {
  const { tasks } = await call('GET', `/v2/images/${image}/tasks`);
  return tasks.sort((a, b) => (a.created_at + a.id < b.created_at + b.id ? 1 : -1))[0];
}

/** The JSON answers of all hosts that give one, for what each host knows on its own. */
export async function askAll(path) {
  const init = { headers: { 'X-Auth-Token': session?.token } };
  const replies = await Promise.all(hosts.filter((url) => !unreached.includes(url)).map((url) => askHost(url, path, init, PATIENCE).catch(() => null)));
  return replies.filter((r) => r?.status === 200).map((r) => JSON.parse(r.text));
}

/** Hosts before 0.7 leave out the path of public_endpoint, and what is served without that path must not get the token. */
const readEndpoints = async () => (await call('GET', '/v1/endpoints')).endpoints.map((e) => (e.url === location.origin ? { ...e, url: HOME } : e));

const running = async () => (await readEndpoints()).filter((e) => e.state === 'up' && e.url !== HOME).map((e) => e.url);

async function notReached(urls) {
  const init = { headers: { 'X-Auth-Token': session?.token } };
  const found = await Promise.all(urls.map((url) => askHost(url, '/v1/endpoints', init, PATIENCE).then(() => '', () => url)));
  return found.filter(Boolean);
}

/** Twice, as a host may have stopped just now. */
async function tryHosts() {
  await pause(2000);
  const first = await notReached(await running());
  if (first.length) {
    await pause(5000);
    const still = new Set(await running());
    unreached = await notReached(first.filter((url) => still.has(url)));
    tell();
  }
}

/** The cluster knows the page's address as its own. It does not know that of a tunnel, of NAT, or a DNS name that it was not told. */
export let homeIsKnown = true;

/** The other hosts, so that the page goes on when its own one dies. */
export async function findHosts() {
  try {
    const endpoints = await readEndpoints();
    hosts = [...new Set([HOME, ...endpoints.map((e) => e.url)])];
    homeIsKnown = endpoints.some((e) => e.url === HOME);
    tryHosts().catch(() => {});
  } catch {
    // The page's own host will do.
  }
}

// ---- login ------------------------------------------------------------------------------------

const AUTH = '/identity/v3/auth/';

async function authenticate(identity, scope) {
  const reply = await call('POST', AUTH + 'tokens', { body: { auth: { identity, scope } }, raw: true, quiet: true, token: null, ms: 20000 });
  const { token } = JSON.parse(reply.text);
  token.left = Date.parse(token.expires_at) - Date.parse(token.issued_at); // whatever the clock of this computer says
  return [reply.headers.get('X-Subject-Token'), token];
}

const publicUrl = (t, type) => t.catalog?.find((s) => s.type === type)?.endpoints.find((e) => e.interface === 'public');

function keep(token, t) {
  const login = {
    token,
    expires: t.left ? Date.now() + t.left : Date.parse(t.expires_at),
    user: t.user,
    project: t.project ?? null,
    auth: publicUrl(t, 'identity')?.url ?? `${HOME}/identity/v3`,
    region: publicUrl(t, 'image')?.region ?? 'RegionOne',
    restricted: !!t.application_credential?.restricted,
    roles: t.project || t.system ? (t.roles ?? []).map((r) => r.name) : [],
  };
  if (served && (served.user.id !== login.user.id || served.project?.id !== login.project?.id)) {
    return handOver(login);
  }
  set(login);
  return findHosts();
}

/** Projects of the token's user, the one that was chosen last time first. */
async function projectsOf(token, user) {
  const { projects } = await call('GET', AUTH + 'projects', { token, quiet: true });
  const last = localStorage.getItem(`${KEY}.project.${user.id}`);
  return projects.filter((p) => p.enabled !== false).sort((a, b) => Number(b.id === last) - Number(a.id === last) || a.name.localeCompare(b.name));
}

/** Logs in with a password; the answer is the projects to choose from, or null when that is done. */
export async function logIn({ user, password, domain, project }) {
  const who = { methods: ['password'], password: { user: { name: user, password, domain: { name: domain } } } };
  return choose(...(await authenticate(who, 'unscoped')), project);
}

/** With a token (of a single sign-on, say), or the id and secret of an application credential. */
export async function logInWith({ token, id, secret }) {
  if (id) {
    return keep(...(await authenticate({ methods: ['application_credential'], application_credential: { id, secret } })));
  }
  if (/[^!-~]/.test(token)) {
    throw new Failure('', { status: 401 }); // no header can have it
  }
  const reply = await call('GET', AUTH + 'tokens', { token, headers: { 'X-Subject-Token': token }, quiet: true });
  return choose(token, reply.token);
}

async function choose(token, t, wanted) {
  if (t.project) {
    await keep(token, t);
    return null;
  }
  const projects = await projectsOf(token, t.user);
  const one = projects.length === 1 ? projects[0] : projects.find((p) => p.id === wanted);
  if (projects.length === 0) {
    throw new Failure('You have no role on any project.', { help: 'Ask an administrator for one. To manage a domain, use the command line.' });
  }
  if (one) {
    await enter(one.id, token);
    return null;
  }
  return { token, projects };
}

const scopedTo = (project, token) => authenticate({ methods: ['token'], token: { id: token } }, { project: { id: project } });

/** Completes a login whose token has no project. */
export async function enter(project, token) {
  await keep(...(await scopedTo(project, token)));
}

/** Goes to another project with the same login, unless the user logs out meanwhile. */
export async function goToProject(project) {
  const scoped = await scopedTo(project, session.token);
  if (session) {
    await keep(...scoped);
  }
}

export const myProjects = () => projectsOf(session.token, session.user);

export function logOut() {
  tabs.postMessage(session.user.id);
  return leave();
}

// ---- users and projects -----------------------------------------------------------------------

export const IDENTITY = '/identity/v3';

/** embedded: the hosts keep the users, and no external Keystone; null until that is known. projects: by ID, for administrators. */
export const directory = { embedded: null, projects: new Map() };

export async function readDirectory() {
  directory.embedded ??= await call('GET', IDENTITY, { quiet: true }).then(
    (reply) => !!reply?.version,
    (error) => ([401, 404].includes(error.status) ? false : Promise.reject(error)),
  );
  const projects = directory.embedded && isAdmin() ? (await call('GET', `${IDENTITY}/projects`)).projects : [];
  directory.projects = new Map(projects.sort((a, b) => (a.name < b.name ? -1 : 1)).map((p) => [p.id, p]));
  tell();
}

/** The project's name if the user may know it, and otherwise its ID. */
export const projectName = (id) => directory.projects.get(id)?.name ?? (id === session?.project?.id ? session.project.name : (id ?? ''));

// ---- health -----------------------------------------------------------------------------------

/** As it was heard last. status: for administrators alone; read, write: what works, for all. */
export const health = { status: null, service: null, at: 0, error: null };

/** The words for the hosts' answers, the worst first. */
const TROUBLES = [
  ['download', 'no', 'Not available', 'Images cannot be downloaded.'],
  ['address', 'no', 'Address gone', 'Clients cannot reach the library at its address.'],
  ['login', 'no', 'No logins now', 'Nobody can log in.'],
  ['download', 'partly', 'Some downloads fail', 'Some downloads fail.'],
  ['upload', 'no', 'No uploads now', 'Images can be downloaded, but not uploaded.'],
  ['login', 'partly', 'Some logins fail', 'Some logins fail.'],
  ['upload', 'partly', 'Some uploads fail', 'Some uploads fail.'],
  ['address', 'partly', 'Partly reachable', 'Some clients may not reach the library.'],
].map(([action, answer, label, sentence]) => ({ action, answer, label, sentence }));
export const trouble = () => TROUBLES.find((t) => health.service?.[t.action]?.answer === t.answer);

const REFUSING = ['NO_QUORUM', 'NO_ROOM', 'STARTING'];
/** The hosts take changes now, as far as their status tells: the pages for administrators offer none otherwise. */
export const takesChanges = () => !!health.status && !lost && !health.status.warnings.some((w) => REFUSING.includes(w.code));

/** No host takes changes, as far as the last answers tell: the pages offer none meanwhile. */
export const frozen = () => !!(lost || stale);

/** Which hosts hold an image: id -> {host: state}; for administrators, up to 20,000 images. */
export let places = new Map();
/** The images that have too few replicas, and no host to make the others. */
export let lacking = new Set();
/** Hosts of this version can be drained and put into maintenance; those of an earlier one lack the calls. */
export let canMove = false;

let placesAt = 0;

export async function readPlaces() {
  if (Date.now() - placesAt < places.size * 5) {
    return; // a long list is read less often
  }
  placesAt = Date.now();
  const found = new Map();
  const short = new Set();
  let marker = '';
  try {
    while (isAdmin() && marker !== null && found.size < 20000) {
      const page = await call('GET', `/v1/replicas?marker=${marker}`);
      page.images.forEach((i) => found.set(i.id, Object.fromEntries(i.replicas.map((r) => [r.host, r.state]))));
      page.images.filter((i) => i.lacks?.includes('replicas')).forEach((i) => short.add(i.id));
      marker = page.next ?? null;
    }
    places = found;
    lacking = short;
    canMove = isAdmin();
  } catch {
    // What was seen last stays.
  }
  tell();
}

/** It needs no login. A host of an older version does not have it. */
const askService = () => call('GET', '/health/service', { quiet: true, token: null }).catch((error) => (error.status ? null : Promise.reject(error)));

export async function refreshHealth() {
  try {
    if (isAdmin()) {
      health.status = await call('GET', '/v1/status');
      health.service = health.status.service;
    } else {
      health.service = await askService();
    }
    const changes = isAdmin() ? health.status.ready : health.service && health.service.upload.answer !== 'no';
    stale = changes ? 0 : stale;
    Object.assign(health, { at: Date.now(), error: null });
  } catch (error) {
    health.error = error;
  }
  tell();
}

// ---- refreshing -------------------------------------------------------------------------------

/** Calls f now and then every `ms`, while the tab is seen; the answer ends that. */
export function every(ms, f) {
  let timer = 0;
  let over = false;
  const turn = async () => {
    clearTimeout(timer);
    if (!document.hidden) {
      await f();
    }
    if (!over) {
      clearTimeout(timer);
      timer = setTimeout(turn, ms);
    }
  };
  const seen = () => document.hidden || turn();
  document.addEventListener('visibilitychange', seen);
  turn();
  return () => {
    over = true;
    clearTimeout(timer);
    document.removeEventListener('visibilitychange', seen);
  };
}
