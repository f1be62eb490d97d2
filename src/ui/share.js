// Giving an image to others: to a project as a member, or to any tool as a link.
import { Failure, call, directory, myProjects, patch, readDirectory } from './api.js';
import { breakable, command, copyButton, fail, html, labelled, moment, nothing, open, options, problem, update } from './ui.js';
import { nameOf, readAbout, refresh } from './list.js';
import { mayNow, membersChanged } from './rights.js';

// ---- members ----------------------------------------------------------------------------------

/** The Image API takes any text as a member or owner, but only a project's ID has an effect. */
export function projectId(typed, known) {
  const found = known.filter((p) => p.id === typed || p.name.toLowerCase() === typed.toLowerCase());
  if (found.length > 1) {
    throw new Failure(`Several projects are named “${typed}”.`, { help: 'Enter the ID of the one that you mean.' });
  }
  if (!found.length && directory.projects.size) {
    throw new Failure(`There is no project “${typed}”.`);
  }
  if (!found.length && !/^[\da-f-]{32,64}$/.test(typed)) {
    throw new Failure(`“${typed}” is neither a project ID nor the name of one of your projects.`, { help: 'Ask the other project for its ID, which its page Projects shows.' });
  }
  return found[0]?.id ?? typed;
}

export async function share(image) {
  const form = { error: null, members: [], former: [], projects: [] };
  const read = async () => {
    try {
      image = await call('GET', `/v2/images/${image.id}`);
      form.former = image.visibility === 'shared' ? [] : ((await readAbout(image)).former_members ?? []);
      form.members = image.visibility === 'shared' ? (await call('GET', `/v2/images/${image.id}/members`)).members : [];
      await readDirectory();
      form.projects = directory.projects.size ? [...directory.projects.values()] : await myProjects().catch(() => []);
    } catch (error) {
      form.error ??= error;
    }
    update();
  };
  const run = (change) => async (event) => {
    event.preventDefault();
    form.error = null;
    try {
      await change(event.target);
    } catch (error) {
      fail(form, error);
    }
    await read();
    membersChanged(image);
    refresh();
  };
  const add = run(async (element) => {
    const typed = element.member.value.trim();
    const told = form.former;
    await first; // the names of projects
    if (form.former.length > told.length) {
      throw new Failure('Other projects would get the image too.', { help: 'They are named below. Press Share again if you agree.' });
    }
    const member = projectId(typed, form.projects);
    if (member === image.owner) {
      throw new Failure('That project owns the image.');
    }
    if (image.visibility !== 'shared') {
      image = await patch(image.id, [{ op: 'replace', path: '/visibility', value: 'shared' }]);
    }
    await call('POST', `/v2/images/${image.id}/members`, { body: { member } });
    element.reset();
  });
  const project = (id) => form.projects.find((p) => p.id === id)?.name ?? id;
  const words = { pending: 'not answered yet', accepted: 'accepted', rejected: 'hidden' };
  const first = read();
  open(
    (close) => html`<header><h1>Share ${breakable(nameOf(image))}</h1></header>
      <div class="in">
        ${problem(form.error)}
        ${['public', 'community'].includes(image.visibility) ? html`<p>Everybody can use it already. Sharing makes it visible to the chosen projects alone.</p>` : nothing}
        ${form.former.length ? html`<div class="note"><p>It was shared before. If you share it again, these projects get it back too: ${form.former.map(project).join(', ')}.</p></div>` : nothing}
        <form class="inline" @submit=${add}>
          ${labelled('Project', html`<input name="member" list="projects" required autocomplete="off" placeholder=${directory.projects.size ? 'Name or ID' : 'ID of the other project'} />`)}<button class="btn pri">Share</button>
          <datalist id="projects">${form.projects.filter((p) => p.id !== image.owner).map((p) => html`<option value=${p.name}></option>`)}</datalist>
        </form>
        ${form.members.map(
          (m) => html`<div class="item"><span><b>${project(m.member_id)}</b> <span class="mut">${words[m.status] ?? m.status}</span></span>
            ${mayNow('delete_member', image) ? html`<button class="btn sm" @click=${run(() => call('DELETE', `/v2/images/${image.id}/members/${encodeURIComponent(m.member_id)}`))}>Stop sharing</button>` : nothing}</div>`,
        )}
        ${form.members.length
          ? html`<p>The other side accepts it on its page Images, or with this command:</p>${command(`openstack image set --accept ${image.id}`)}`
          : nothing}
      </div>
      <footer><span class="sp"></span><button class="btn" @click=${close}>Done</button></footer>`,
    { form },
  );
}

// ---- links ------------------------------------------------------------------------------------

const LIVES = [[3600, '1 hour'], [86400, '1 day'], [7 * 86400, '7 days'], [30 * 86400, '30 days'], [365 * 86400, '1 year']];

const newLink = (link) => html`<div class="lab">New link<span class="sp"></span>${copyButton(link.url, 'link')}</div>
  <pre id="link" class="whole">${link.url}</pre>
  <p role="status">Copy it now, because it is not shown again. It expires at ${moment(link.expires_at)}.</p>`;

export function links(image) {
  const path = `/v1/images/${image.id}/links`;
  const form = { error: null, links: [], made: null, busy: false };
  const run = async (change) => {
    Object.assign(form, { error: null, busy: !!change });
    update();
    try {
      await change?.();
      form.links = (await call('GET', path)).links;
    } catch (error) {
      fail(form, error);
    }
    form.busy = false;
    update();
  };
  const create = (event) => {
    event.preventDefault();
    const body = { seconds: Number(event.target.seconds.value) };
    run(async () => (form.made = await call('POST', path, { body, ms: 20000 })));
  };
  const revoke = (link) => run(() => call('DELETE', `${path}/${link.id}`, { ms: 20000 }).then(() => link.id === form.made?.id && (form.made = null)));
  const row = (link) => html`<div class="item"><span>By <b>${link.user_name || link.user || 'an operator'}</b>, expires at ${moment(link.expires_at)}</span>
    <button class="btn sm" ?disabled=${form.busy} @click=${() => revoke(link)}>Revoke</button></div>`;
  run();
  open(
    (close) => html`<header><h1>Links to ${breakable(nameOf(image))}</h1></header>
      <div class="in">${problem(form.error)}
        <p>Anybody who has a link can download this image without logging in. Use one for tools that only take a URL, such as Proxmox, iPXE or a BMC.</p>
        <form class="inline" @submit=${create}>${labelled('Valid for', html`<select name="seconds">${options(LIVES, 3600)}</select>`)}<button class="btn pri" ?disabled=${form.busy}>Create link</button></form>
        ${form.made ? newLink(form.made) : nothing}${form.links.map(row)}
      </div>
      <footer><span class="sp"></span><button class="btn" @click=${close}>Done</button></footer>`,
    { form },
  );
}
