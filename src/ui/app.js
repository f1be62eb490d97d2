// The frame of the page: login, head, and which screen is shown. A screen is a module with view(rest), and
// start() and stop() for its refreshing; those that are not shown first are loaded when they are asked for.
import { cutOff, directory, ended, enter, every, findHosts, goToProject, health, isAdmin, logIn, logInWith, logOut, lost, myProjects, onChange, pause, readDirectory, refreshHealth, session, stale, trouble } from './api.js';
import { arrived } from './list.js';
import { attempt, closeDialogs, count, decoded, html, mount, nothing, open, problem, span, update } from './ui.js';
import { key, start, stop, view } from './images.js';
import { jobs, reloadPage } from './upload.js';

const screens = {
  images: { title: 'Images', module: { view, start, stop, key } },
  health: { title: 'Health', load: () => import('./health.js') },
  activity: { title: 'Activity', load: () => import('./activity.js') },
  projects: { title: 'Projects', load: () => import('./projects.js') },
  users: { title: 'Users', load: () => import('./users.js'), hidden: () => !isAdmin() || directory.embedded === false },
  settings: { title: 'Settings', load: () => import('./settings.js'), hidden: () => !isAdmin() },
};
let shown = { name: '', module: null, error: null };
let rest = ''; // what follows the screen's name: the id of an image

// ---- colours ----------------------------------------------------------------------------------

function colours(theme) {
  localStorage.setItem('tessera.theme', theme);
  document.documentElement.dataset.theme = theme;
  update();
}
document.documentElement.dataset.theme = localStorage.getItem('tessera.theme') ?? 'auto';

// ---- login ------------------------------------------------------------------------------------

const form = { busy: false, error: null, choice: null, way: 'password' };

const wrong = { password: 'user name, the password or the domain is wrong', token: 'token is wrong, or it has ended', credential: 'ID or the secret is wrong' };

async function tried(run) {
  Object.assign(form, { busy: true, error: null });
  update();
  try {
    form.choice = await run();
  } catch (error) {
    form.error = error.status === 401 ? Object.assign(error, { message: `The ${wrong[form.way]}.`, help: '' }) : error;
  }
  form.busy = false;
  update();
}

function submit(event) {
  event.preventDefault();
  const { user, password, domain, token, id, secret } = /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(event.target)));
  tried(() => (form.way === 'password' ? logIn({ user, password, domain, project: session?.project?.id }) : logInWith({ token: token?.trim(), id: id?.trim(), secret })));
}

const field = (label, name, more = {}) => html`<label class="fld"
  ><span>${label}</span><input name=${name} type=${more.type ?? 'text'} .value=${more.value ?? ''} autocomplete=${more.auto ?? 'off'} ?autofocus=${more.first} ?required=${more.need}
/></label>`;

const ways = { password: 'Password', token: 'Token', credential: 'Application credential' };
const fields = {
  password: () => html`${field('User', 'user', { auto: 'username', first: !session, need: true, value: session?.user.name })}
    ${field('Password', 'password', { type: 'password', auto: 'current-password', first: session, need: true })}
    <details><summary>Domain</summary>${field('Domain', 'domain', { value: session?.user.domain.name ?? 'Default' })}</details>`,
  token: () => field('Token', 'token', { type: 'password', first: true, need: true }),
  credential: () => html`${field('ID', 'id', { first: true, need: true })}${field('Secret', 'secret', { type: 'password', need: true })}`,
};

function anotherWay(way, element) {
  Object.assign(form, { way, error: null });
  update();
  setTimeout(() => element.querySelector('input').focus());
}

const loginForm = () =>
  form.choice
    ? html`<h1>Choose a project</h1>
        <div class="do">
          ${form.choice.projects.map(
            (p, i) => html`<button class=${`btn ${i ? '' : 'pri'}`} ?autofocus=${!i} @click=${() => tried(() => enter(p.id, form.choice.token))}>${p.name}</button>`,
          )}
        </div>`
    : html`<form @submit=${submit}>
        ${session ? nothing : html`<h1>Log in</h1>`}
        ${problem(form.error)} ${fields[form.way]()}
        <button class="btn pri" ?disabled=${form.busy}>${form.busy ? 'Logging in' : 'Log in'}</button>
        <p>
          ${Object.entries(ways)
            .filter(([way]) => way !== form.way)
            .map(([way, text]) => html`<button type="button" class="link" @click=${(e) => anotherWay(way, e.target.form)}>${`Use a ${text.toLowerCase()}`.replace('a app', 'an app')}</button><br />`)}
        </p>
      </form>`;

const mark = html`<span aria-hidden="true"><i></i><i></i><i></i></span>Tessera`;
const loginPage = () => html`<header class="bar"><span class="mark">${mark}</span></header><main class="card login">${loginForm()}</main>`;

let asking = null; // closes the question
let askedFor = ''; // the token that ended, or is about to
function askAgain() {
  askedFor = session.token;
  asking = open(
    (close) => html`<header><h1>${ended ? 'Your login ended' : 'Log in again'}</h1></header>
      <div class="in"><p>Nothing is lost: what you see and what you typed stays, and uploads ${ended ? 'wait' : 'go on'}.</p>${loginForm()}</div>
      <footer>${ended ? html`<button type="button" class="btn" @click=${logOut}>Log out</button>` : html`<button type="button" class="btn" @click=${close}>Later</button>`}</footer>`,
    { fixed: ended, closed: () => ((asking = null), ended && askAgain()) },
  );
}

// ---- health in the head -----------------------------------------------------------------------

/** Class and words of the pill. */
function judge() {
  const s = health.status;
  const down = s?.hosts.filter((h) => h.state !== 'up').length;
  if (health.error) {
    return ['er', cutOff() ? 'Not connected' : 'No host answers'];
  }
  if (!health.at) {
    return ['no', 'Asking'];
  }
  if (trouble()) {
    return [trouble().answer === 'no' || s?.health === 'ERROR' ? 'er' : 'wa', trouble().label];
  }
  if (down) {
    return ['wa', `${count(down, 'host')} down`];
  }
  return !s || s.health === 'OK' ? ['', 'Healthy'] : [s.health === 'ERROR' ? 'er' : 'wa', count(s.warnings.length, 'warning')];
}

// ---- the frame --------------------------------------------------------------------------------

let projects = [];
async function listProjects(event) {
  if (event.target.open && session) { // the event comes late, perhaps after a logout
    readDirectory().catch(() => {});
    projects = await myProjects().catch(() => []);
    update();
  }
}

const fromMenu = (run) => (event) => {
  const box = event.target.closest('details');
  box.open = false;
  box.querySelector('summary').focus();
  run();
};
const ownPassword = fromMenu(() => import('./users.js').then((m) => m.changePassword()));
const ownCredentials = fromMenu(() => import('./credentials.js').then((m) => m.credentials()));

const userMenu = () => html`<details
  class="menu who"
  @toggle=${listProjects}
  @focusout=${(e) => e.currentTarget.contains(e.relatedTarget) || !e.relatedTarget || (e.currentTarget.open = false)}
  @keydown=${(e) => e.key === 'Escape' && ((e.currentTarget.open = false), e.currentTarget.querySelector('summary').focus())}
>
  <summary>${session.project ? html`${session.project.domain.name} / <b>${session.project.name}</b> · ` : nothing}${session.user.name}</summary>
  <div class="pop">
    ${projects.length > 1 ? html`<p>Go to project</p>` : nothing}
    ${projects.filter((p) => p.id !== session.project?.id).map((p) => html`<button @click=${fromMenu(() => attempt(() => goToProject(p.id)))}>${p.name}</button>`)}
    ${projects.length > 1 ? html`<hr />` : nothing}
    <div class="th" role="radiogroup" aria-label="Colours">
      ${['auto', 'light', 'dark'].map(
        (t) => html`<label><input type="radio" name="theme" .checked=${document.documentElement.dataset.theme === t} @change=${() => colours(t)} />${t[0].toUpperCase() + t.slice(1)}</label>`,
      )}
    </div>
    <hr />
    ${directory.embedded ? html`<button @click=${ownPassword}>Change password…</button>` : nothing}
    ${directory.embedded === null ? nothing : html`<button @click=${ownCredentials}>Application credentials…</button>`}
    <button @click=${logOut}>Log out</button>
  </div>
</details>`;

const minutesLeft = () => Math.ceil((session.expires - Date.now()) / 60000);

function lostNotice() {
  if (cutOff()) {
    return html`<div class="note er" role="alert"><p><b>${cutOff().title}</b> ${cutOff().text} ${jobs.some((j) => j.file && j.image) ? 'Then choose the file again, and the upload continues.' : nothing}</p>
      <button class="btn sm" @click=${reloadPage}>Reload</button></div>`;
  }
  return shown.name === 'health' ? nothing : html`<div class="note er" role="alert"><p>No host has answered for ${span((Date.now() - lost) / 1000)}. What you see is as old as that; the page goes on by itself.</p></div>`;
}

function notices() {
  const left = minutesLeft();
  return html`${lost ? lostNotice() : nothing}
  ${!lost && stale ? html`<div class="note"><p>Seen ${span(stale)} ago: changes are not possible now, because the hosts have no quorum.</p></div>` : nothing}
  ${!ended && !stale && left <= 5 ? html`<div class="note"><p>Your login ends in ${count(Math.max(left, 1), 'minute')}.</p><button class="btn sm" @click=${askAgain}>Log in again</button></div>` : nothing}`;
}

function page() {
  if (!session) {
    return loginPage();
  }
  const [colour, word] = judge();
  return html`<header class="bar">
      <a class="mark" href="#/images" aria-label="Tessera">${mark}</a>
      <nav aria-label="Main">
        ${Object.entries(screens).filter(([, s]) => !s.hidden?.()).map(([name, s]) => html`<a href=${`#/${name}`} aria-current=${shown.name === name ? 'page' : nothing}>${s.title}</a>`)}
      </nav>
      <span class="sp"></span>
      <a class=${`pill ${colour}`} href="#/health"><i></i><span aria-live="polite">${word}</span></a>
      ${userMenu()}
    </header>
    <main>${notices()}${problem(shown.error, route)}${shown.module?.view(rest) ?? nothing}</main>`;
}

async function route() {
  const [name, ...more] = location.hash.replace(/^#\/?/, '').split('/');
  rest = decoded(more.join('/'));
  const next = Object.hasOwn(screens, name) && !screens[name].hidden?.() ? name : 'images';
  if (!session) {
    shown.module?.stop();
    shown = { name: '', module: null, error: null };
  } else if (shown.name !== next || shown.error) {
    shown.module?.stop();
    shown = { name: next, module: null, error: null };
    document.title = `${screens[next].title} · Tessera`;
    try {
      const module = screens[next].module ?? (await screens[next].load());
      if (shown.name === next) {
        shown.module = module;
        module.start();
      }
    } catch (error) {
      shown.error = error;
    }
  }
  update();
}

let watching = null;
onChange(() => {
  if (ended && !asking) {
    form.choice = form.error = null;
    askAgain();
  } else if (asking && session?.token !== askedFor) {
    asking();
  }
  if (session && !watching) {
    form.choice = form.error = null;
    watching = every(5000, refreshHealth);
  } else if (!session) {
    closeDialogs();
    form.choice = watching ? null : form.choice; // its token does not outlive a logout
    watching?.();
    watching = null;
  }
  route();
});

document.addEventListener('keydown', (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || /** @type {Element} */ (event.target).matches('input, select, textarea') || document.querySelector('dialog[open]')) {
    return;
  }
  shown.module?.key?.(event);
});
addEventListener('hashchange', () => {
  closeDialogs();
  route();
});

/** What is not shown first is loaded a little later, as the host that this page comes from may die. */
const loadOthers = () => Promise.allSettled([import('./add.js'), import('./image.js'), import('./health.js'), import('./projects.js'), import('./export.js'), import('./activity.js'), import('./credentials.js'), isAdmin() && import('./settings.js')]);
setTimeout(loadOthers, 1500);

const NEAR = 30; // ms in which a near host has sent the images: to draw the page without them first would take longer

function begin() {
  const app = document.getElementById('app');
  app.replaceChildren(); // the head, which index.html shows until here
  mount(app, page);
}
route(); // asks for the images
if (session && shown.module) {
  Promise.race([arrived, pause(NEAR)]).then(begin);
} else {
  begin();
}
if (session) {
  // After the first frame, which needs the processor more.
  requestAnimationFrame(() =>
    setTimeout(() => {
      watching ??= every(5000, refreshHealth);
      findHosts();
    }),
  );
}
