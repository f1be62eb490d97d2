// The frame of the page: its head, and which screen is shown. A screen is a module with view(rest), and start() and
// stop() for its refreshing.
import { cutOff, findHosts, homeRemoved, hosts, lost, stale } from './api.js';
import { button, smallButton } from './button.js';
import { closeDialogs } from './dialog.js';
import { directory, myProjects, readDirectory } from './directory.js';
import { key, start, stop, view } from './images.js';
import { arrived } from './list.js';
import { enter, logOut, revokeEnding } from './login.js';
import { askAgain, loginCard, logoutNotice } from './loginform.js';
import { followAddress, linkTo, onPlace, place, replacePlace } from './place.js';
import { reviewJobs } from './resting.js';
import { ended, isAdmin, onChange, onForget, session } from './session.js';
import { health, refreshHealth, trouble } from './status.js';
import { html, mount, note, nothing, notifications, problem, update } from './ui.js';
import { jobs, reloadPage } from './upload.js';
import { cap, count, span } from './words.js';
import { every, optional, pause } from './work.js';

const screens = {
  images: { title: 'Images', module: { view, start, stop, key } },
  health: { title: 'Health', load: () => import('./health.js') },
  activity: { title: 'Activity', load: () => import('./activity.js') },
  projects: { title: 'Projects', load: () => import('./projects.js') },
  users: { title: 'Users', load: () => import('./users.js'), hidden: () => !isAdmin() || directory.embedded === false },
  settings: { title: 'Settings', load: () => import('./settings.js'), hidden: () => !isAdmin() },
};
let shown = { name: '', module: null, error: null };

/** The page's own host may die, and no other one may send scripts. So all are loaded early, whoever logs in. */
const loadAll = () =>
  [
    ...Object.values(screens).map((screen) => screen.load?.()),
    import('./add.js'),
    import('./cli.js'),
    import('./copy.js'),
    import('./credentials.js'),
    import('./deletion.js'),
    import('./editor.js'),
    import('./image.js'),
    import('./outcome.js'),
    import('./share.js'),
    import('./storage.js'),
    import('./versions.js'),
  ].forEach((loading) => optional(loading));

// ---- colours ----------------------------------------------------------------------------------

function colours(theme) {
  localStorage.setItem('tessera.theme', theme);
  document.documentElement.dataset.theme = theme;
  update();
}
document.documentElement.dataset.theme = localStorage.getItem('tessera.theme') ?? 'auto';

const themeChoice = (theme) =>
  html`<label><input type="radio" name="theme" .checked=${document.documentElement.dataset.theme === theme}
    @change=${() => colours(theme)} />${cap(theme)}</label>`;

// ---- health in the head -----------------------------------------------------------------------

/** Class and words of the pill. */
function judge() {
  const s = health.status;
  const down = s?.hosts.filter((h) => h.state !== 'up').length;
  if (homeRemoved) {
    return ['er', 'Not connected'];
  }
  if (health.error && lost) {
    return ['er', cutOff() ? 'Not connected' : 'No host answers'];
  }
  if (trouble()) {
    return [trouble().answer === 'no' || s?.health === 'ERROR' ? 'er' : 'wa', trouble().label];
  }
  if (health.error || !health.at) {
    return ['no', health.error ? 'Not known' : 'Asking'];
  }
  if (down) {
    return ['wa', `${count(down, 'host')} down`];
  }
  if (!s || s.health === 'OK') {
    return ['', 'Healthy'];
  }
  return [s.health === 'ERROR' ? 'er' : 'wa', count(s.warnings.length, 'warning')];
}

// ---- the user's menu --------------------------------------------------------------------------

let ownProjects = [];
onForget(() => (ownProjects = []));

async function readOwnProjects(event) {
  // The event comes late, perhaps after a logout.
  if (event.target.open && session) {
    optional(readDirectory());
    ownProjects = await optional(myProjects(), []);
    update();
  }
}

function closeMenu(box) {
  box.open = false;
  box.querySelector('summary').focus();
}

const menuEntry = (text, run) =>
  button(text, (event) => (closeMenu(event.target.closest('details')), run()), { look: '' });

function userMenu() {
  const { project, user } = session;
  const others = ownProjects.filter((p) => p.id !== project?.id);
  const entries = others.map((p) => menuEntry(p.label, () => enter(p.id, session.token)));
  const left = ({ currentTarget: box, relatedTarget: to }) => to && !box.contains(to) && (box.open = false);
  const password = async () => (await import('./users.js')).changePassword();
  const credentials = async () => (await import('./credentials.js')).credentials();
  return html`<details class="menu who" @toggle=${readOwnProjects} @focusout=${left}
    @keydown=${(event) => event.key === 'Escape' && closeMenu(event.currentTarget)}>
    <summary>${project ? html`${project.domain.name} / <b>${project.name}</b> · ` : nothing}${user.name}</summary>
    <div class="pop">
      ${others.length ? html`<p>Go to project</p>${entries}<hr />` : nothing}
      <div class="th" role="radiogroup" aria-label="Colours">${['auto', 'light', 'dark'].map(themeChoice)}</div>
      <hr />
      ${directory.embedded ? menuEntry('Change password…', password) : nothing}
      ${directory.embedded === null ? nothing : menuEntry('Application credentials…', credentials)}
      ${button('Log out', logOut, { look: '' })}
    </div>
  </details>`;
}

// ---- the frame --------------------------------------------------------------------------------

/** In a new tab, so that this one keeps its uploads. It can use a host once the user has confirmed its certificate. */
const hostLink = (url) => html`<a class="btn sm" href=${`${url}/ui/`} target="_blank">${new URL(url).host}</a>`;
const otherHosts = () => html`<div class="do">${hosts.slice(1).map(hostLink)}</div>`;

const removedNotice = () => html`<article class="card iss er" role="alert">
  <h3>The host at this address was removed from the cluster</h3>
  <p>${session ? 'Log out here, and open' : 'Open'} the page at the address of another host.</p>
  ${otherHosts()}</article>`;

function lostNotice() {
  if (cutOff()) {
    const { title, text, elsewhere } = cutOff();
    const uploads = jobs.some((j) => j.file && j.image);
    const then = uploads ? 'After a reload, choose the file again, and the upload continues.' : '';
    return html`<div class="note er cut-off" role="alert"><p><b>${title}</b> ${text} ${then}</p>
      ${elsewhere ? otherHosts() : nothing}${smallButton('Reload', reloadPage)}</div>`;
  }
  const silent = `No host has answered for ${span((Date.now() - lost) / 1000)}.`;
  const text = `${silent} What you see is as old as that; the page goes on by itself.`;
  return shown.name === 'health' ? nothing : html`<div class="note er" role="alert"><p>${text}</p></div>`;
}

function notices() {
  const minutes = Math.max(1, Math.ceil((session.expires - Date.now()) / 60000));
  const endsSoon = !ended && !stale && minutes <= 5;
  return [
    lost && lostNotice(),
    !lost && stale && note(`Seen ${span(stale)} ago: changes are not possible now, because the hosts have no quorum.`),
    endsSoon && note(`Your login ends in ${count(minutes, 'minute')}.`, '', smallButton('Log in again', askAgain)),
    session.demoted && note('You no longer have the role admin, so the page shows only what your other roles allow.'),
    logoutNotice(),
    notifications(),
  ].map((notice) => notice || nothing);
}

const mark = html`<span aria-hidden="true"><i></i><i></i><i></i></span>Tessera`;

const screenLink = ([name, { title, hidden }]) =>
  hidden?.()
    ? nothing
    : html`<a href=${linkTo(name)} aria-current=${shown.name === name ? 'page' : nothing}>${title}</a>`;

const screenView = () => html`${notices()}${problem(shown.error, route)}${shown.module?.view(place.rest) ?? nothing}`;

function page() {
  if (!session) {
    return html`<header class="bar"><span class="mark">${mark}</span></header>
      ${homeRemoved ? html`<main>${removedNotice()}</main>` : nothing}${loginCard()}`;
  }
  const [colour, word] = judge();
  return html`<header class="bar">
      <a class="mark" href="#/images" aria-label="Tessera">${mark}</a>
      <nav aria-label="Main">${Object.entries(screens).map(screenLink)}</nav>
      <span class="sp"></span>
      <a class=${`pill ${colour}`} href="#/health"><i></i><span aria-live="polite">${word}</span></a>
      ${userMenu()}
    </header>
    <main>${homeRemoved ? removedNotice() : screenView()}</main>`;
}

function leaveScreen() {
  shown.module?.stop();
  shown = { name: '', module: null, error: null };
}

async function route() {
  const name = place.screen;
  if (session && (!Object.hasOwn(screens, name) || screens[name].hidden?.())) {
    replacePlace('#/images');
  } else if (session && (shown.name !== name || shown.error)) {
    leaveScreen();
    const mine = Object.assign(shown, { name });
    document.title = `${screens[name].title} · Tessera`;
    try {
      mine.module = screens[name].module ?? (await screens[name].load());
      if (shown === mine) {
        mine.module.start();
      }
    } catch (error) {
      mine.error = error;
    }
  }
  update();
}

/** What goes on behind all screens while somebody is logged in: the functions that end it. */
let watching = [];

function watch() {
  if (session && !watching.length) {
    watching = [every(5000, refreshHealth), every(5000, findHosts), every(10000, reviewJobs)];
  }
}

onForget(() => {
  leaveScreen();
  watching.splice(0).forEach((end) => end());
});
onChange(() => {
  route();
  watch();
});
onPlace(route);

document.addEventListener('keydown', (event) => {
  const typing = event.target.matches('input, select, textarea') || document.querySelector('dialog[open]');
  if (!event.ctrlKey && !event.metaKey && !event.altKey && !typing) {
    shown.module?.key?.(event);
  }
});
addEventListener('hashchange', () => {
  closeDialogs();
  followAddress();
});

const NEAR = 30; // ms in which a near host has sent the images: to draw the page without them first would take longer

function begin() {
  const app = document.getElementById('app');
  app.replaceChildren(); // the head, which index.html shows until here
  mount(app, page);
  // After the first frame, which needs the processor more. A tab in the background draws none.
  const drawn = new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
  Promise.race([drawn, pause(1000)]).then(() => {
    watch();
    loadAll();
    revokeEnding();
  });
}
route(); // asks for the images
if (session && shown.module) {
  Promise.race([arrived, pause(NEAR)]).then(begin);
} else {
  begin();
}
