// Uploads: they go on above the list while one works elsewhere, one after the other.
import { Failure, call, health, onChange, session, unreached } from './api.js';
import { ask, bytes, html, nothing, of, problem, say, span, trust, update } from './ui.js';

const TILES = 120;
const KEPT = 'tessera.uploads'; // what this browser began and did not end: {upload id: {name, user}}

/** {file, size, fields, image, state, sent, error, ...}; state: broken (no file), waiting, sending, paused, comparing, checking, unpacking, failed, done (with a report). */
export const jobs = [];
const done = new Set();
/** Calls f after each upload; the answer takes that back. */
export const onDone = (f) => (done.add(f), () => done.delete(f));

// ---- sending ----------------------------------------------------------------------------------

const DRAWN = 250; // ms between two looks at the progress: drawing more often costs what sending needs
const WINDOW = 6000; // ms over which the rate is taken

/** How much a second, over the last few seconds. */
function measure(job, sent) {
  const t = performance.now();
  const old = (job.marks ?? []).filter((m) => t - m[0] < WINDOW && m[1] <= sent);
  job.sent = sent;
  if (!old.length || t - old.at(-1)[0] >= DRAWN) {
    job.marks = [...old, [t, sent]];
    const [from, before] = job.marks[0];
    job.rate = t - from > 500 ? ((sent - before) / (t - from)) * 1000 : 0;
    job.still = t - from > WINDOW - 1500 && sent === before;
    update();
  }
}
setInterval(() => jobs.filter((j) => j.state === 'sending').forEach((j) => measure(j, j.sent)), 1000);

// ---- what outlives the page -------------------------------------------------------------------

const remembered = () => JSON.parse(localStorage.getItem(KEPT) ?? '{}');

function remember(id, value) {
  localStorage.setItem(KEPT, JSON.stringify({ ...remembered(), [id]: value }));
}

/** Uploads that this browser began, and that no tab goes on with: they need the file again. */
export async function findBroken() {
  const mine = remembered();
  if (!Object.values(mine).some((u) => u.user === session?.user.id)) {
    return;
  }
  const { uploads } = await call('GET', '/v1/uploads').catch(() => ({ uploads: null }));
  const { held } = (await navigator.locks?.query()) ?? { held: [] };
  for (const [id, { name, user }] of Object.entries(mine)) {
    const u = uploads?.find((x) => x.id === id);
    if (uploads && !u && user === session?.user.id) {
      remember(id, undefined); // ended or given up elsewhere
    } else if (u?.state === 'uploading' && !held.some((l) => l.name === id) && !jobs.some((j) => j.upload === id)) {
      jobs.push({ fields: { name }, image: u.image, upload: id, size: u.size, piece: u.piece_bytes, state: 'broken', sent: 0 });
    }
  }
  update();
}

async function chooseAgain(job, file) {
  const { same } = await import('./pieces.js');
  Object.assign(job, { error: null, comparing: true });
  update();
  try {
    if (file.size !== job.size || !(await same(job, file))) {
      throw new Failure('This is another file, or it was changed.', { help: `Choose the one of ${bytes(job.size)} that the upload began with, or give up and start over.` });
    }
    Object.assign(job, { file, state: 'waiting' });
    next();
  } catch (error) {
    job.error = error;
  }
  job.comparing = false;
  update();
}

// ---- one after the other ----------------------------------------------------------------------

async function sendPieces(job) {
  const { send } = await import('./pieces.js');
  let free = (_) => {};
  job.started = () => {
    remember(job.upload, { name: job.fields.name, user: session.user.id });
    navigator.locks?.request(job.upload, () => new Promise((resolve) => (free = resolve)));
  };
  try {
    await send(job);
    if (!job.over) {
      remember(job.upload, undefined);
    }
  } finally {
    free(null);
  }
}

/** A packed file, of which the job imports one disk. */
async function sendPacked(job) {
  const { importReport, otherDisks, send } = await import('./unpack.js');
  const image = await send(job);
  if (!job.over) {
    showReport(image.name, importReport(image));
    (job.allDisks ? otherDisks(image) : []).forEach(({ disk, fields }) => startUpload(job.file, fields, { disk }));
  }
}

/** What an import has set and dropped stays above the list until the user closes it. */
export const showReport = (name, report) => report && jobs.push({ fields: { name }, state: 'done', report });

async function run(job) {
  job.measure = (sent) => measure(job, sent);
  try {
    job.image ??= (await call('POST', '/v2/images', { body: job.fields })).id;
    await (job.disk ? sendPacked(job) : sendPieces(job));
    if (job.over) {
      return; // paused, or given up
    }
    await untilActive(job);
    if (jobs.includes(job)) {
      jobs.splice(jobs.indexOf(job), 1);
      say(`${job.fields.name} is ready`);
    }
  } catch (error) {
    Object.assign(job, { state: 'failed', error }, error.status === 404 && { upload: null, image: null }); // it ended elsewhere: the next try starts over
  } finally {
    update();
    done.forEach((f) => f());
    next();
  }
}

/** Ready is what the API calls active, never what the page guesses. */
async function untilActive(job) {
  while (jobs.includes(job)) {
    const { status } = await call('GET', `/v2/images/${job.image}`);
    if (status === 'active') {
      return;
    }
    if (status === 'queued' || status === 'killed') {
      throw new Failure('The data was sent, but the library did not keep it.', { help: 'Try again.' });
    }
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

function next() {
  if (!jobs.some((j) => ['sending', 'comparing', 'checking', 'unpacking'].includes(j.state))) {
    const job = jobs.find((j) => j.state === 'waiting');
    if (job) {
      job.state = 'sending';
      job.running = run(job);
    }
  }
}

/** With @unpacking, {disk, allDisks}, the hosts unpack the file. */
export function startUpload(file, fields, unpacking = {}) {
  jobs.push({ ...unpacking, file, size: file.size, fields, state: 'waiting', sent: 0 });
  next();
  update();
}

function pauseJob(job) {
  stopJob(job);
  job.state = 'paused';
  update();
}

async function again(job) {
  await job.running; // it may still be ending
  Object.assign(job, { state: 'waiting', error: null, full: null, marks: [], over: false });
  next();
  update();
}

/** Takes the job off the page; what was sent is deleted, unless another client uses the upload. */
async function drop(job) {
  jobs.splice(jobs.indexOf(job), 1);
  stopJob(job);
  if (job.error?.foreign) {
    remember(job.upload, undefined);
    job.upload = job.image = null;
  }
  if (job.upload) {
    await call('DELETE', `/v1/uploads/${job.upload}`).catch(() => {});
    remember(job.upload, undefined);
  }
  if (job.image) {
    await call('DELETE', `/v2/images/${job.image}`).catch(() => {});
  }
  done.forEach((f) => f());
  update();
}

async function startOver(job, file) {
  await drop(job);
  startUpload(file, job.fields);
}

function stopJob(job) {
  job.over = true;
  job.under?.forEach((u) => u.xhr.abort());
}

function cancel(job) {
  if (job.state === 'failed' || job.state === 'waiting') {
    drop(job);
    return;
  }
  ask({
    title: `Cancel the upload of ${job.fields.name}?`,
    text: html`<p>What was sent is deleted. The file on this computer stays as it is.</p>`,
    yes: 'Cancel the upload',
    no: 'Keep it',
    bad: true,
    run: () => drop(job),
  });
}

addEventListener('beforeunload', (event) => {
  if (jobs.some((j) => j.file && j.state !== 'failed')) {
    event.preventDefault(); // the browser asks whether to leave
  }
});
onChange(() => {
  if (!session) {
    jobs.splice(0).forEach(stopJob);
  }
});

// ---- what is shown ----------------------------------------------------------------------------

function rateOf(job) {
  if (job.state === 'waiting' || job.state === 'paused') {
    return job.state === 'waiting' ? 'Waits for the one before' : 'Paused; what was sent is kept for a day';
  }
  if (job.state === 'comparing') {
    return `Comparing with the file: ${of(job.checked, job.size)}`;
  }
  if (job.state === 'checking') {
    return `Checking${job.checked ? `: ${of(job.checked, job.size)}` : ' and copying to other hosts'}`;
  }
  if (job.state === 'unpacking') {
    return 'The hosts are unpacking it';
  }
  if (job.full) {
    return 'Waits for room; it goes on by itself';
  }
  if (job.still) {
    return `Waits for the hosts or the network${job.disk ? '' : '; it goes on by itself'}`;
  }
  return job.state === 'sending' && job.rate ? `${bytes(job.rate)}/s, ${span((job.size - job.sent) / job.rate)} left` : '';
}

const shade = (host) => `h${host % 4}`;

/** A tile stands for its part of the file: whose it is, under way, or still to come. */
function tile(job, n) {
  const at = ((n + 0.5) / TILES) * job.size;
  const piece = Math.floor(at / job.piece);
  if (!job.at) {
    return at < job.sent ? 'h0' : '';
  }
  const under = job.under.get(piece);
  if (job.at[piece] !== undefined) {
    return shade(job.at[piece]);
  }
  return !under ? '' : at - piece * job.piece < under.loaded ? shade(under.host) : 'hf';
}

function strip(job) {
  const percent = job.size ? Math.floor((job.sent / job.size) * 100) : 100;
  return html`<div class="strip" role="progressbar" aria-valuenow=${percent} aria-valuemin="0" aria-valuemax="100" aria-label=${`${job.fields.name}: sent`}>
      ${Array.from({ length: TILES }, (_, n) => html`<i class=${tile(job, n)}></i>`)}
    </div>
    <span class="vh" role="status">${job.state === 'sending' ? `${Math.floor(percent / 10) * 10} percent of ${job.fields.name} sent` : job.state === 'checking' ? 'Checking' : ''}</span>`;
}

/** Which shade is which host, and who is missed. */
function legend(job) {
  const name = (url) => health.status?.hosts.find((h) => h.api_url === url)?.name ?? new URL(url).host;
  const away = (job.hosts ?? []).filter((url, h) => job.resting?.[h] > Date.now() && !unreached.includes(url)).map(name);
  const strange = (job.hosts ?? []).filter((url) => unreached.includes(url)).map(name);
  return job.hosts?.length > 1
    ? html`<div class="f">${job.hosts.map((url, h) => html`<span class="key"><i class=${shade(h)}></i>${name(url)}</span>`)}<span class="sp"></span>
        ${away.length ? html`<span>${away.join(', ')} ${away.length === 1 ? 'does' : 'do'} not answer. ${away.length < job.hosts.length ? 'The others take the pieces.' : 'It goes on by itself.'}</span>` : nothing}
        ${strange.length ? html`<span>This browser does not reach ${strange.join(', ')}. ${trust()}</span>` : nothing}</div>`
    : nothing;
}

const broken = (job) => html`${problem(job.error)}
  <p>This upload was interrupted. What was sent is kept for a day; choose the same file again, and it goes on.</p>
  <input type="file" aria-label=${`File of ${job.fields.name}`} ?disabled=${job.comparing} @change=${(e) => e.target.files[0] && chooseAgain(job, e.target.files[0])} />
  <span role="status">${job.comparing ? 'Comparing it with what was sent' : ''}</span>`;

const failed = (job) => html`${problem(job.error)}
  ${job.error.changed ? html`<input type="file" aria-label=${`File of ${job.fields.name}`} @change=${(e) => e.target.files[0] && startOver(job, e.target.files[0])} />` : nothing}`;

const finished = (job) => html`<section class="card done" aria-label=${`Import of ${job.fields.name}`}>
  <div class="marked"><b dir="auto">${job.fields.name}</b> is ready<span class="sp"></span><button class="btn sm" @click=${() => drop(job)}>Close</button></div>${job.report}</section>`;

export const uploads = () =>
  jobs.map(
    (job) => job.report ? finished(job) : html`<section class="card up" aria-label=${`Upload of ${job.fields.name}`}>
      <div class="t">
        <b dir="auto">${job.fields.name}</b><span>${job.state === 'broken' ? bytes(job.size) : of(job.sent, job.size)}</span><span class="sp"></span><span class="mut">${rateOf(job)}</span>
        ${job.state === 'failed' && !job.error.changed ? html`<button class="btn sm" @click=${() => again(job)}>Try again</button>` : nothing}
        ${job.state === 'paused' ? html`<button class="btn sm" @click=${() => again(job)}>Go on</button>` : nothing}
        ${job.state === 'sending' && job.at ? html`<button class="btn sm" @click=${() => pauseJob(job)}>Pause</button>` : nothing}
        <button class="btn sm" @click=${() => cancel(job)}>${job.state === 'failed' || job.state === 'broken' ? 'Give up' : 'Cancel'}</button>
      </div>
      ${job.state === 'failed' ? failed(job) : job.state === 'broken' ? broken(job) : html`${job.state === 'sending' ? problem(job.full) : nothing}${strip(job)}${legend(job)}`}
    </section>`,
  );
