// Uploads: they go on above the list while one works elsewhere, one after the other.
import { Failure, HOME, call, cutOff, health, onChange, session } from './api.js';
import { ask, bytes, html, nothing, of, problem, say, span, update } from './ui.js';

const TILES = 120;
const KEPT = 'tessera.uploads'; // what this browser began and did not end: {upload id: {name, user}}, or {image id: {name, user, packed}}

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

/** Whether the image of a packed file still needs that file. It is forgotten once it has data, or is gone. */
async function lacksData(image) {
  const { status } = await call('GET', `/v2/images/${image}`).catch((error) => ({ status: error.status === 404 ? 'deleted' : 'unknown' }));
  if (['active', 'deactivated', 'deleted'].includes(status)) {
    remember(image, undefined);
  }
  return status === 'queued' || status === 'uploading';
}

/** Uploads that this browser began, and that no tab goes on with: they need the file again. */
export async function findBroken() {
  const mine = remembered();
  if (!Object.values(mine).some((u) => u.user === session?.user.id)) {
    return;
  }
  const { uploads } = await call('GET', '/v1/uploads').catch(() => ({ uploads: null }));
  const { held } = (await navigator.locks?.query()) ?? { held: [] };
  const idle = (id) => !held.some((l) => l.name === id) && !jobs.some((j) => j.upload === id || j.image === id);
  for (const [id, { name, user, packed }] of Object.entries(mine)) {
    const u = uploads?.find((x) => x.id === id);
    if (packed) {
      const unfinished = user === session?.user.id && idle(id) && (await lacksData(id));
      if (unfinished && idle(id)) {
        jobs.push({ ...packed, image: id, state: 'broken', sent: 0 });
      }
    } else if (uploads && !u && user === session?.user.id) {
      remember(id, undefined); // ended or given up elsewhere
    } else if (u?.state === 'uploading' && idle(id)) {
      jobs.push({ fields: { name }, image: u.image, upload: id, size: u.size, piece: u.piece_bytes, chunk: u.digest_chunk_bytes, state: 'broken', sent: 0 });
    }
  }
  update();
}

/** Several files are an exported folder. A packed file is sent whole again, so there is nothing to compare it with. */
async function chooseAgain(job, files) {
  const [{ same }, { asOva, isDescriptor }] = await Promise.all([import('./pieces.js'), import('./unpack.js')]);
  const file = files.some(isDescriptor) ? asOva(files) : files[0];
  Object.assign(job, { error: null, comparing: true });
  update();
  try {
    if (file.size !== job.size || (job.upload && !(await same(job, file)))) {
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

/** Runs @send, which calls its argument with the id and the entry by which a later page finds the job. A lock tells other tabs that it runs. */
async function whileRemembered(job, send) {
  let id;
  let free;
  const ended = new Promise((resolve) => (free = resolve));
  try {
    const result = await send((key, entry) => {
      id = key;
      remember(id, { name: job.fields.name, user: session.user.id, ...entry });
      navigator.locks?.request(id, () => ended);
    });
    if (!job.over) {
      remember(id, undefined);
    }
    return result;
  } finally {
    free(null);
  }
}

async function sendPieces(job) {
  const { send } = await import('./pieces.js');
  await whileRemembered(job, (keep) => {
    job.started = () => keep(job.upload);
    return send(job);
  });
}

/** A packed file, of which the job imports one disk. */
async function sendPacked(job) {
  const { importReport, otherDisks, send } = await import('./unpack.js');
  const { fields, size, disk, allDisks } = job;
  const image = await whileRemembered(job, (keep) => {
    keep(job.image, { packed: { fields, size, disk, allDisks } });
    return send(job);
  });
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
    remember(job.image, undefined);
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

let reloading = false;

/** The page has advised the reload, so the browser need not ask whether to leave. */
export function reloadPage() {
  reloading = true;
  location.reload();
}

addEventListener('beforeunload', (event) => {
  if (!reloading && jobs.some((j) => j.file && j.state !== 'failed')) {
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
  if (job.state === 'sending' && cutOff()) {
    return 'Waits for the connection; what was sent is kept for a day';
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

/** Which shade is which host, and which addresses take no pieces. */
function legend(job) {
  const routes = job.routes?.all ?? [];
  if (routes.length < 2 || cutOff()) {
    return nothing;
  }
  const name = (route) => health.status?.hosts.find((h) => h.api_url === route.url)?.name ?? new URL(route.url).host;
  const keyed = routes.filter((r, n) => r.worked || (r.direct && r.answers) || job.at.includes(n) || [...job.under.values()].some((u) => u.host === n));
  const failing = routes.filter((r) => r.failures && (!r.answers || r.restsUntil > Date.now()));
  const away = failing.filter((r) => r.worked || r.url === HOME);
  const hidden = failing.filter((r) => r.direct && !away.includes(r));
  return html`<div class="f">${keyed.map((r) => html`<span class="key"><i class=${shade(routes.indexOf(r))}></i>${name(r)}</span>`)}<span class="sp"></span>
    ${away.length ? html`<span>${away.map(name).join(', ')} ${away.length === 1 ? 'does' : 'do'} not answer. ${failing.length < routes.length ? 'The others take the pieces.' : 'It goes on by itself.'}</span>` : nothing}
    ${hidden.length ? html`<span>This browser does not reach ${hidden.map(name).join(', ')} directly, which can only cost speed.</span>` : nothing}</div>`;
}

const broken = (job) => html`${problem(job.error)}
  <p>This upload was interrupted. ${job.disk ? 'Choose the same file again, or the same files of a folder. A packed file is then sent from its beginning.' : 'What was sent is kept for a day; choose the same file again, and it goes on.'}</p>
  <input type="file" aria-label=${`File of ${job.fields.name}`} ?multiple=${job.disk} ?disabled=${job.comparing} @change=${(e) => e.target.files[0] && chooseAgain(job, [...e.target.files])} />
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
