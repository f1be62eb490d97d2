// The page Activity: jobs and events. Members see the imports and the events of their project.
import { call, frozen } from './api.js';
import { smallButton } from './button.js';
import { ask } from './dialog.js';
import { allEvents, forgetEvents, readAllEvents } from './events.js';
import { isReader } from './session.js';
import { bones, html, nothing, problem, update } from './ui.js';
import { bytes, cap, moment, of, span } from './words.js';
import { every } from './work.js';

const ROWS = 10; // jobs that are shown at first, unless more are running
const SHAPES = { running: 'run', waiting: 'wa', paused: 'wa', failed: 'bad', done: 'ok' };
const PAUSABLE = ['drain', 'rebalance', 'scrub'];
/** The kinds that can be canceled, and what that means. */
const AFTER_CANCEL = {
  drain: 'The host takes images again.',
  rebalance: 'Replicas that have moved stay where they are.',
  scrub: 'The scrub continues at its usual slow pace.',
  verify: 'The command that verifies the images ends.',
  import: 'The image stays without data, and you can retry the import.',
};

const now = { jobs: null, error: null, all: false };
let stops = [];

const isActive = (job) => ['running', 'waiting', 'paused'].includes(job.state);

async function readJobs() {
  try {
    const { jobs } = await call('GET', '/v1/jobs?all=true');
    now.jobs = jobs.sort((a, b) => Number(isActive(b)) - Number(isActive(a)) || Date.parse(b.began_at) - Date.parse(a.began_at));
    now.error = null;
  } catch (error) {
    now.error = error;
  }
  update();
}

export function start() {
  stops = [every(3000, readJobs), every(3000, readAllEvents), forgetEvents, () => (now.jobs = null)];
}

export const stop = () => stops.forEach((f) => f());

const nameOf = (job) => (job.subject ? `${job.kind} of ${job.subject}` : job.kind);
const change = (method, job, body) => call(method, `/v1/jobs/${job.id}`, { body, ms: 20000 }).then(readJobs);

const cancel = (job) => ask({ title: `Cancel the ${nameOf(job)}?`, text: html`<p>${AFTER_CANCEL[job.kind]}</p>`, yes: 'Cancel job', no: 'Keep it', bad: true, run: () => change('DELETE', job) });

function buttons(job) {
  const paused = job.state === 'paused';
  const named = (word, run) => smallButton(word, run, `${word} ${nameOf(job)}`);
  return html`${PAUSABLE.includes(job.kind) ? named(paused ? 'Resume' : 'Pause', () => change('PATCH', job, { paused: !paused })) : nothing}
    ${AFTER_CANCEL[job.kind] ? named('Cancel', () => cancel(job)) : nothing}`;
}

function progress(job) {
  const done = job.bytes_done ?? 0;
  if (!isActive(job) || !job.bytes_total) {
    return done ? bytes(done) : '–';
  }
  const parts = [of(done, job.bytes_total), job.bytes_per_second && `${bytes(job.bytes_per_second)}/s`, job.seconds_left && `${span(job.seconds_left)} left`];
  return html`<progress class="disk" max=${job.bytes_total} .value=${done} aria-hidden="true"></progress>${parts.filter(Boolean).join(', ')}`;
}

const row = (job) => html`<tr data-row=${job.id}>
  <th scope="row" class="text">${job.image_id ? html`<a href=${`#/images/${job.image_id}`}>${cap(nameOf(job))}</a>` : html`<b>${cap(nameOf(job))}</b>`}<small>${job.message}</small></th>
  <td><span class=${`st ${SHAPES[job.state] ?? 'off'}`}>${cap(job.state)}</span></td>
  <td data-label="Progress">${progress(job)}</td>
  <td data-label="Started">${job.began_at ? moment(job.began_at) : '–'}${job.by ? ` by ${job.by}` : ''}</td>
  <td class="act"><span class="acts">${isActive(job) && !frozen() && !isReader() ? buttons(job) : nothing}</span></td>
</tr>`;

function jobs() {
  if (now.jobs?.length === 0) {
    return html`<p class="mut">No job is running, and none has ended in the last two days.</p>`;
  }
  const shown = now.jobs?.filter((job, n) => now.all || n < ROWS || isActive(job));
  return html`<div class="wrap"><table class="stack">
      <thead><tr><th>Job</th><th>State</th><th>Progress</th><th>Started</th><td></td></tr></thead>
      <tbody>${shown?.map(row) ?? bones(2, ['w3', 'w2', 'w3', 'w2', 'w1'])}</tbody>
    </table></div>
    ${shown?.length < now.jobs?.length ? html`<div class="foot">${smallButton(`Show all ${now.jobs.length} jobs`, () => ((now.all = true), update()))}</div>` : nothing}`;
}

export const view = () => html`<div class="hd"><h1>Activity</h1></div><section class="sec"><h2>Jobs</h2>${problem(now.error, readJobs)}${jobs()}</section>${allEvents()}`;
