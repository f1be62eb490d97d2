// Deleted images that can still be undeleted.
import { call, frozen, isAdmin, projectName } from './api.js';
import { nameOf, now, refresh } from './list.js';
import { may } from './rights.js';
import { ask, bytes, count, fail, html, moment, nothing, open, problem, say, span, update } from './ui.js';

const SHOWN = 200;

async function readAll() {
  const entries = [];
  for (let path = '/v1/deleted-images'; path; ) {
    const page = await call('GET', path);
    entries.push(...page.deleted_images);
    path = page.next;
  }
  return entries.sort((a, b) => b.deleted_at.localeCompare(a.deleted_at));
}

export function list() {
  const form = { error: null, entries: null, busy: false, text: '' };
  const run = async (change) => {
    Object.assign(form, { error: null, busy: true });
    update();
    try {
      await change?.();
      form.entries = await readAll();
    } catch (error) {
      fail(form, error);
    }
    form.busy = false;
    update();
  };
  const undelete = (image) =>
    run(async () => {
      await call('POST', `/v1/deleted-images/${image.id}/undelete`, { ms: 20000 });
      say(`${nameOf(image)} is back.`);
      refresh();
    });
  const purge = (image) =>
    ask({
      title: `Purge ${nameOf(image)}?`,
      text: html`<p>The data is lost on all hosts, and the image can no longer be undeleted.</p>`,
      yes: 'Purge',
      bad: true,
      run: () => call('DELETE', `/v1/deleted-images/${image.id}`, { ms: 20000 }).then(() => run()),
    });
  const row = ({ image, deleted_at, purge_at }) => html`<div class="item">
    <span><b dir="auto">${nameOf(image)}</b>, ${bytes(image.size)}${isAdmin() ? `, project ${projectName(image.owner)}` : ''}<br />
      <span class="mut">Deleted ${moment(deleted_at)}, kept until ${moment(purge_at)}</span></span>
    ${may('delete_image')
      ? html`<button class="btn sm" aria-label=${`Undelete ${nameOf(image)}`} ?disabled=${form.busy || frozen()} @click=${() => undelete(image)}>Undelete</button>
          <button class="btn sm" aria-label=${`Purge ${nameOf(image)}`} ?disabled=${form.busy || frozen()} @click=${() => purge(image)}>Purge…</button>`
      : nothing}</div>`;
  const search = (event) => ((form.text = event.target.value.toLowerCase()), update());
  const rows = () => {
    const found = form.entries.filter(({ image }) => `${image.name} ${image.id}`.toLowerCase().includes(form.text));
    return html`${form.entries.length > 10 || form.text ? html`<input type="search" placeholder="Name or ID" aria-label="Search deleted images" @input=${search} />` : nothing}
      ${found.slice(0, SHOWN).map(row)}
      ${found.length > SHOWN ? html`<p>Search to find ${count(found.length - SHOWN, 'older one')}.</p>` : found.length ? nothing : html`<p>There are none.</p>`}`;
  };
  run();
  open(
    (close) => html`<header><h1>Deleted images</h1></header>
      <div class="in">${problem(form.error)}
        <p>${now.deleteDelay ? `A deleted image is kept for ${span(now.deleteDelay)}. ` : ''}It comes back with its ID, properties and members, but without its links.</p>
        ${form.entries ? rows() : nothing}</div>
      <footer><span class="sp"></span><button class="btn pri" @click=${close}>Close</button></footer>`,
    { wide: true, form },
  );
}
