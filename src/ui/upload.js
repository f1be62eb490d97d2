// Uploads: they go on above the list while one works elsewhere, one after the other. All belong to the page's user and project (api.js).
import { Failure, HOME, call, cutOff, health, newKey, onChange, session } from './api.js';
import { flawOf, nameOf } from './list.js';
import { ask, bytes, html, nothing, of, problem, say, span, update } from './ui.js';

const TILES = 120;
const KEPT = 'tessera.uploads'; // what this browser began and did not end: {upload id: {name, user, project}}, and for packed files {key: {name, user, project, packed}}

/** {file, size, fields, image, state, sent, error, ...}; state: broken (no file), matching, waiting, sending, paused, comparing, checking, unpacking, failed, done (with a report or a flaw). */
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

/** Whether anything is left of a packed file's images. */
async function hasImages({ images }) {
  const exists = ({ id }) => !id || call('GET', `/v2/images/${id}`).then(() => true, (error) => error.status !== 404);
  return (await Promise.all(Object.values(images).map(exists))).some(Boolean);
}

const inThisProject = ({ project }) => !project || project === session?.project?.id;

/** Uploads that this browser began, and that no tab goes on with. They need the file again, unless it is staged. */
export async function findBroken() {
  const mine = Object.entries(remembered()).filter(([, u]) => u.user === session?.user.id && inThisProject(u));
  if (!mine.length) {
    return;
  }
  const { uploads } = await call('GET', '/v1/uploads').catch(() => ({ uploads: null }));
  const { held } = (await navigator.locks?.query()) ?? { held: [] };
  const idle = (id) => remembered()[id] && !held.some((l) => l.name === id) && !jobs.some((j) => j.upload === id || j.key === id);
  for (const [id, { name, packed }] of mine.filter(([id]) => idle(id))) {
    const u = uploads?.find((x) => x.id === id);
    const progress = packed && { images: { [packed.disk]: { id } }, ...packed }; // before 0.7, the key was the one image
    if (packed ? !(await hasImages(progress)) : uploads && !u) {
      remember(id, undefined); // ended or given up elsewhere
    } else if (packed && idle(id)) {
      jobs.push({ ...progress, key: id, state: 'waiting', sent: 0 });
    } else if (u?.state === 'uploading' && idle(id)) {
      jobs.push({ fields: { name }, image: u.image, upload: id, size: u.size, piece: u.piece_bytes, chunk: u.digest_chunk_bytes, state: 'broken', sent: 0 });
    }
  }
  next();
  update();
}

/** Several files are an exported folder. */
async function fileOf(files) {
  const { asOva, isDescriptor } = await import('./unpack.js');
  return files.some(isDescriptor) ? asOva(files) : files[0];
}

async function chooseAgain(job, files) {
  const [{ same }, file] = await Promise.all([import('./pieces.js'), fileOf(files)]);
  Object.assign(job, { error: null, comparing: true });
  update();
  try {
    if (!(await same(job, file))) {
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

const optionsOf = (job) => JSON.stringify([job.size, job.fields, job.disk, job.allDisks]);
const isStopped = (job) => ['broken', 'failed', 'paused'].includes(job.state);

/** A user who uploads an unfinished export again, with the same options, continues it. Otherwise the new job takes its turn. */
async function match(job) {
  const alike = jobs.filter((j) => (isStopped(j) || !j.file) && (j.digest || j.upload) && !j.error?.changed && optionsOf(j) === optionsOf(job));
  for (const earlier of alike) {
    const isSame = await import('./pieces.js').then((m) => m.same(earlier, job.file)).catch(() => false);
    if (isSame && jobs.includes(job) && !earlier.dropped) {
      jobs.splice(jobs.indexOf(job), 1);
      earlier.file = job.file;
      return isStopped(earlier) ? again(earlier) : update();
    }
  }
  job.state = 'waiting';
  next();
  return update();
}

// ---- one after the other ----------------------------------------------------------------------

/** Runs @send, which calls its argument with the id and the entry by which a later page finds the job. A lock tells other tabs that it runs. */
async function whileRemembered(job, send) {
  const [user, project] = [session.user.id, session.project?.id];
  let id;
  let free;
  const ended = new Promise((resolve) => (free = resolve));
  try {
    const result = await send((key, entry) => {
      remember(key, { name: job.fields.name, user, project, ...entry });
      if (id !== key) {
        navigator.locks?.request((id = key), () => ended);
      }
    });
    if (!job.over) {
      remember(id, undefined);
    }
    return result;
  } finally {
    free(null);
  }
}

/** Returns the image when it is active, as sendPacked does. */
async function sendPlain(job) {
  const { send } = await import('./pieces.js');
  job.image ??= (await call('POST', '/v2/images', { body: job.fields })).id;
  await whileRemembered(job, (keep) => {
    job.keep = () => keep(job.upload);
    return send(job);
  });
  return job.over ? null : untilActive(job);
}

async function sendPacked(job) {
  const { progressOf, send } = await import('./export.js');
  const { held } = (await navigator.locks?.query()) ?? { held: [] };
  if (job.key && held.some((l) => l.name === job.key)) {
    throw Object.assign(new Failure('Another tab is continuing this upload.'), { elsewhere: true });
  }
  Object.assign(job, remembered()[(job.key ??= newKey())]?.packed); // another tab may have come further
  return whileRemembered(job, (keep) => {
    job.keep = () => keep(job.key, { packed: progressOf(job) });
    return send(job);
  });
}

const outcomeOf = (flaw) => (flaw ? 'is stored, but a VM will probably not start from it' : 'is ready');

/** Says that an image has its data. A flaw, and the report of what an import has set and dropped, stay above the list until the user closes them. */
export function announce(image, report) {
  const flaw = flawOf(image);
  if (flaw || report) {
    jobs.push({ fields: { name: nameOf(image) }, state: 'done', flaw, report });
  }
  say(`${nameOf(image)} ${outcomeOf(flaw)}`);
}

async function run(job) {
  job.measure = (sent) => measure(job, sent);
  try {
    const image = await (job.disk ? sendPacked(job) : sendPlain(job));
    const report = image && job.disk && (await import('./unpack.js')).importReport(image);
    if (!job.over && jobs.includes(job)) {
      jobs.splice(jobs.indexOf(job), 1);
      announce(image, report);
    }
  } catch (error) {
    if (error.needsFile) {
      job.state = 'broken';
    } else if (job.over) {
      job.state = 'paused'; // or given up, and then it is not shown
    } else {
      Object.assign(job, { state: 'failed', error }, error.status === 404 && !job.disk && { upload: null, image: null }); // it ended elsewhere: the next try starts over
    }
  } finally {
    update();
    done.forEach((f) => f());
    next();
  }
}

/** Only the API says when the upload is over, never a guess of the page. */
async function untilActive(job) {
  while (jobs.includes(job)) {
    const image = await call('GET', `/v2/images/${job.image}`);
    if (image.status === 'active') {
      return image;
    }
    if (image.status === 'queued' || image.status === 'killed') {
      throw new Failure('The data was sent, but the library did not keep it.', { help: 'Try again.' });
    }
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
  return null;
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
  const job = { ...unpacking, file, size: file.size, fields, state: unpacking.disk ? 'matching' : 'waiting', sent: 0 };
  jobs.push(job);
  job.disk ? match(job) : next();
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

/** The running step ends first, because it may be making an image. */
async function discardPacked(job) {
  await job.running;
  if (job.key && !job.error?.elsewhere) {
    await import('./export.js').then((m) => m.discard(job)).catch(() => {});
    remember(job.key, undefined);
  }
}

/** What was sent stays if another client uses the upload, or if the image has been completed, perhaps in another tab. */
async function discardPlain(job) {
  if (job.error?.foreign) {
    remember(job.upload, undefined);
    job.upload = job.image = null;
  }
  if (job.upload) {
    await call('DELETE', `/v1/uploads/${job.upload}`).catch(() => {});
    remember(job.upload, undefined);
  }
  const image = job.image && (await call('GET', `/v2/images/${job.image}`).catch(() => null));
  if (['active', 'deactivated'].includes(image?.status)) {
    say(`${job.fields.name} is complete by now, so it was not deleted`);
  } else if (image) {
    await call('DELETE', `/v2/images/${job.image}`).catch(() => {});
  }
}

/** Takes the job off the page, and deletes what was sent. */
async function drop(job) {
  if (jobs.includes(job)) { // it may have ended behind the question
    jobs.splice(jobs.indexOf(job), 1);
  }
  job.dropped = true;
  stopJob(job);
  update();
  await (job.disk ? discardPacked(job) : discardPlain(job));
  done.forEach((f) => f());
  update();
}

async function startOver(job, files) {
  const file = await fileOf(files);
  await drop(job);
  startUpload(file, job.fields, { disk: job.disk, allDisks: job.allDisks });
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
    text: html`<p>What was sent is deleted${job.allDisks ? ', except for disks that are ready' : ''}. The file on this computer stays as it is.</p>`,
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
  if (job.state === 'matching') {
    return 'Comparing with an unfinished upload';
  }
  if (job.state === 'comparing') {
    return `Comparing with the file: ${of(job.checked, job.size)}`;
  }
  if (job.state === 'checking') {
    return `Checking${job.checked ? `: ${of(job.checked, job.size)}` : ' and copying to other hosts'}`;
  }
  if (job.state === 'unpacking') {
    return `The hosts are unpacking ${job.step || 'it'}`;
  }
  if (job.state === 'sending' && cutOff()) {
    return 'Waits for the connection; what was sent is kept for a day';
  }
  if (job.full) {
    return 'Waits for room; it goes on by itself';
  }
  if (job.still) {
    return `Waits for the hosts or the network${job.inPieces === false ? '' : '; it goes on by itself'}`;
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

const tooSlow = (job) => new Failure(`The connection ends each time before a piece of ${bytes(job.piece)} has arrived. A proxy probably limits the time of a request.`, { help: 'The page keeps trying. Use a faster line, or ask an administrator to raise that limit.' });

const broken = (job) => html`${problem(job.error)}
  <p>This upload was interrupted. ${job.disk && !job.upload ? 'Choose' : 'What was sent is kept for a day; choose'} the same file again, ${job.disk ? 'or the same files of a folder, ' : ''}and it goes on.</p>
  <input type="file" aria-label=${`File of ${job.fields.name}`} ?multiple=${job.disk} ?disabled=${job.comparing} @change=${(e) => e.target.files[0] && chooseAgain(job, [...e.target.files])} />
  <span role="status">${job.comparing ? 'Comparing it with what was sent' : ''}</span>`;

const failed = (job) => html`${problem(job.error)}
  ${job.error.changed ? html`<input type="file" aria-label=${`File of ${job.fields.name}`} ?multiple=${job.disk} @change=${(e) => e.target.files[0] && startOver(job, [...e.target.files])} />` : nothing}`;

const finished = (job) => html`<section class="card done" aria-label=${`Import of ${job.fields.name}`}>
  <div class="marked"><b dir="auto">${job.fields.name}</b> ${outcomeOf(job.flaw)}<span class="sp"></span><button class="btn sm" @click=${() => drop(job)}>Close</button></div>
  ${job.flaw ? html`<div class="note"><p>${job.flaw}.</p></div>` : nothing}${job.report || nothing}</section>`;

export const uploads = () =>
  jobs.map(
    (job) => job.state === 'done' ? finished(job) : html`<section class="card up" aria-label=${`Upload of ${job.fields.name}`}>
      <div class="t">
        <b dir="auto">${job.fields.name}</b><span>${job.state === 'broken' ? bytes(job.size) : of(job.sent, job.size)}</span><span class="sp"></span><span class="mut">${rateOf(job)}</span>
        ${job.state === 'failed' && !job.error.changed ? html`<button class="btn sm" @click=${() => again(job)}>Try again</button>` : nothing}
        ${job.state === 'paused' ? html`<button class="btn sm" @click=${() => again(job)}>Go on</button>` : nothing}
        ${job.state === 'sending' && job.at ? html`<button class="btn sm" @click=${() => pauseJob(job)}>Pause</button>` : nothing}
        <button class="btn sm" @click=${() => cancel(job)}>${job.state === 'failed' || job.state === 'broken' ? 'Give up' : 'Cancel'}</button>
      </div>
      ${job.state === 'failed' ? failed(job) : job.state === 'broken' ? broken(job) : html`${job.state === 'sending' ? problem(job.full ?? (job.lanes?.stuck && tooSlow(job))) : nothing}${strip(job)}${legend(job)}`}
    </section>`,
  );
