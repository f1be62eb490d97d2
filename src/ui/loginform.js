// The login form, on its own page or above the page whose login has ended.
import { button, formFor, submitButton } from './button.js';
import { open } from './dialog.js';
import { withDomains } from './directory.js';
import { loginFailure, reworded } from './failure.js';
import { abandonLogin, enter, logIn, logInWith, logOut, loggingOut, logoutFailure } from './login.js';
import { ended, lastDomain, onChange, onForget, session } from './session.js';
import { html, labelled, nothing, problem, update } from './ui.js';
import { cap } from './words.js';
import { Stopped } from './work.js';

const loginState = { busy: false, error: null, choice: null, way: 'password' };

export const resetLoginForm = () => Object.assign(loginState, { choice: null, error: null });

async function tryLogin(run) {
  Object.assign(loginState, { busy: true, error: null });
  update();
  try {
    const choice = await run();
    loginState.choice = choice && { ...choice, projects: await withDomains(choice.projects, choice.token) };
  } catch (error) {
    loginState.error = error instanceof Stopped ? null : loginFailure(error, loginState.way);
    if (!loginState.choice) {
      abandonLogin();
    }
  }
  loginState.busy = false;
  update();
}

function submitLogin({ user, password, domain, token, id, secret }) {
  return tryLogin(() =>
    loginState.way === 'password'
      ? logIn({ user, password, domain: domain.trim() ? domain : 'Default', project: session?.project?.id })
      : logInWith({ token: token?.trim(), id: id?.trim(), secret }),
  );
}

const loginField = (label, name, { type = 'text', value = '', auto = 'off', first = false, need = true } = {}) =>
  labelled(
    label,
    html`<input name=${name} type=${type} .value=${value} autocomplete=${auto}
      ?autofocus=${first} ?required=${need} />`,
  );

/** It is folded only while it is the usual one, and nothing suggests that it is wrong. */
function domainField() {
  const value = session?.user.domain.name ?? lastDomain();
  loginState.showsDomain ||= value !== 'Default' || loginState.error?.status === 401;
  return html`<details ?open=${loginState.showsDomain}>
    <summary>Domain</summary>${loginField('Domain', 'domain', { value, need: false })}</details>`;
}

const LOGIN_WAYS = {
  password: {
    link: 'Use a password',
    fields: () => [
      loginField('User', 'user', { auto: 'username', first: !session, value: session?.user.name }),
      loginField('Password', 'password', { type: 'password', auto: 'current-password', first: !!session }),
      domainField(),
    ],
  },
  token: {
    link: 'Use a token',
    fields: () => html`${loginField('Token', 'token', { type: 'password', first: true })}`,
  },
  credential: {
    link: 'Use an application credential',
    fields: () =>
      html`${loginField('ID', 'id', { first: true })}${loginField('Secret', 'secret', { type: 'password' })}`,
  },
};

function anotherWay([way, { link }]) {
  const choose = ({ target: { form } }) => {
    Object.assign(loginState, { way, error: null });
    update();
    setTimeout(() => form.querySelector('input').focus());
  };
  return way === loginState.way
    ? nothing
    : html`${button(link, choose, { look: 'link' })}<br />`;
}

function projectChoice({ token, projects }) {
  const back = () => (abandonLogin(), resetLoginForm(), update());
  const choice = (project, n) =>
    button(project.label, () => tryLogin(() => enter(project.id, token)), {
      look: n ? 'btn' : 'btn pri',
      autofocus: !n,
      disabled: loginState.busy,
    });
  return html`<h1>Choose a project</h1>
    ${problem(loginState.error)}
    <div class="do">${projects.map(choice)}</div>
    <p>${button('Back to the login', back, { look: 'link', disabled: loginState.busy })}</p>`;
}

function loginForm() {
  const { choice, error, way, busy } = loginState;
  if (choice) {
    return projectChoice(choice);
  }
  return formFor(submitLogin, html`
    ${session ? nothing : html`<h1>Log in</h1>`} ${problem(error)} ${LOGIN_WAYS[way].fields()}
    ${submitButton(busy ? 'Logging in' : 'Log in', { disabled: busy })}
    <p>${Object.entries(LOGIN_WAYS).map(anotherWay)}</p>`);
}

/** Says so until the hosts have revoked all tokens of a login that was left. */
export function logoutNotice() {
  if (!logoutFailure) {
    return loggingOut() && !session ? html`<p class="mut" role="status">Ending your login on the hosts…</p>` : nothing;
  }
  const help = 'Keep this tab open: it goes on trying.';
  return problem(
    reworded(logoutFailure, `The login that you left is still valid. ${cap(logoutFailure.message)}`, help),
  );
}

export const loginCard = () => html`<main class="card login">${logoutNotice()}${loginForm()}</main>`;

let closeQuestion = null;
let askedFor = ''; // the token that ended, or is about to

export function askAgain() {
  askedFor = session.token;
  resetLoginForm();
  const view = (close) => html`<header><h1>${ended ? 'Your login ended' : 'Log in again'}</h1></header>
    <div class="in">
      <p>Nothing is lost: what you see and what you typed stays, and uploads ${ended ? 'wait' : 'go on'}.</p>
      ${loginForm()}
    </div>
    <footer>
      ${button(ended ? 'Log out' : 'Later', ended ? logOut : close)}
    </footer>`;
  const closed = () => {
    closeQuestion = null;
    if (ended) {
      askAgain();
    }
  };
  closeQuestion = open(view, { fixed: ended, closed });
}

onForget(resetLoginForm);
onChange(() => {
  if (ended && !closeQuestion) {
    askAgain();
  } else if (closeQuestion && session?.token !== askedFor) {
    closeQuestion();
  }
});
