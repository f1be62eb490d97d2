// The projects whose names the user may know.
import { IDENTITY, call } from './api.js';
import { projectsOf, rereadLogin } from './login.js';
import { withLabels } from './names.js';
import { holderOf, isAdmin, onForget, session, tell } from './session.js';
import { each, optional } from './work.js';

const KEYSTONE_OLD = 60000; // ms after which an external Keystone is asked again

/**
 * embedded: the hosts keep the users, and no external Keystone; null until that is known.
 * projects: by ID, each with its label. complete: no other project exists.
 */
export const directory = { embedded: null, projects: new Map(), complete: false };

let readProjects = []; // what the identity service has listed
let directoryReadAt = 0;
const sharers = new Map(); // projects that are known only because they share an image with this one

onForget(() => {
  readProjects = [];
  directoryReadAt = 0;
  sharers.clear();
  Object.assign(directory, { projects: new Map(), complete: false });
});

function labelProjects() {
  const { id, name, domain } = session?.project ?? {};
  const own = id ? [{ id, name, domain_id: domain.id, domain_name: domain.name }] : [];
  const all = new Map([...sharers.values(), ...own, ...readProjects].map((p) => [p.id, p]));
  const sorted = withLabels([...all.values()]).sort((a, b) => (a.label < b.label ? -1 : 1));
  directory.projects = new Map(sorted.map((p) => [p.id, p]));
}

/** Learns who shares this image with the own project. `name` is what the embedded identity service has said. */
export async function learnSharer({ id, owner, visibility }, name) {
  if (visibility === 'shared' && owner && !directory.projects.has(owner)) {
    const asks = !name && (await optional(isEmbedded())) === false;
    const found = asks
      ? await namesFromKeystone(session?.token, `?image=${id}`)
      : name && [{ id: owner, name, domain_id: owner }];
    (found || []).forEach((project) => sharers.set(project.id, project));
    labelProjects();
  }
}

async function isEmbedded() {
  directory.embedded ??= await call('GET', IDENTITY, { quiet: true }).then(
    (reply) => !!reply?.version,
    (error) => ([401, 404].includes(error.status) ? false : Promise.reject(error)),
  );
  return directory.embedded;
}

/** The host asks Keystone for what the user, or else the host itself, may read. */
const namesFromKeystone = async (token, query = '') =>
  (await optional(call('GET', `/v1/project-names${query}`, { token, quiet: true, ms: 20000 })))?.projects;

/** The projects with their labels. Only namesakes need the names of their domains. */
export async function withDomains(projects, token = session.token) {
  const namesakes = withLabels(projects).filter((p) => p.label !== p.name && !p.domain_name);
  const names = new Map(session ? [[session.user.domain.id, session.user.domain.name]] : []);
  if (namesakes.length && (await optional(isEmbedded()))) {
    await each([...new Set(namesakes.map((p) => p.domain_id))], async (id) => {
      const reply = await optional(call('GET', `${IDENTITY}/domains/${id}`, { token, quiet: true }));
      names.set(id, reply?.domain.name ?? names.get(id));
    });
  } else if (namesakes.length) {
    (await namesFromKeystone(token))?.forEach((p) => names.set(p.domain_id, p.domain_name));
  }
  return withLabels(projects.map((p) => ({ ...p, domain_name: p.domain_name ?? names.get(p.domain_id) })));
}

export const myProjects = async () => withDomains(await projectsOf(session.token, session.user));

async function listProjects() {
  if (!directory.embedded) {
    return (await namesFromKeystone(session.token)) ?? myProjects();
  }
  return isAdmin() ? withDomains((await call('GET', `${IDENTITY}/projects`)).projects) : myProjects();
}

/** With `afresh`, an external Keystone is asked although it was a moment ago. */
export async function readDirectory(afresh = false) {
  const holder = holderOf(session);
  if (((await isEmbedded()) || afresh || Date.now() - directoryReadAt > KEYSTONE_OLD) && session) {
    directoryReadAt = Date.now();
    const projects = await listProjects();
    if (holder !== holderOf(session)) {
      return;
    }
    readProjects = projects;
    directory.complete = directory.embedded && isAdmin();
    labelProjects();
    if (projects.some((p) => p.id === session.project?.id && p.name !== session.project.name)) {
      await rereadLogin();
    }
  }
  tell();
}

/** The project's name if the user may know it, and otherwise its ID. An image's owner may also never have existed. */
export function projectName(id) {
  const own = id === session?.project?.id ? session?.project?.name : null;
  const unknown = id && directory.complete ? `${id} (deleted or unknown)` : id;
  return directory.projects.get(id)?.label ?? own ?? unknown ?? '';
}
