// The cards of uploads and imports, above the list.
import { ACTIONS, perform } from './actions.js';
import { HOME, call, cutOff, lost, stale } from './api.js';
import { button, formFor, smallButton, submitButton } from './button.js';
import { ask, attempt } from './dialog.js';
import { Failure, unlessGone } from './failure.js';
import { previewOf } from './preview.js';
import { PREVIEWED, asShown } from './shown.js';
import { health } from './status.js';
import { html, labelled, note, nothing, problem } from './ui.js';
import { closeJob, dropJob, imagesOf, jobs, pauseJob, resumeJob } from './upload.js';
import { bytes, of, span } from './words.js';

const TILES = 120;

/** Calls a function of begin.js, which the first screen does not need. */
const correcting = (name) => async (...args) => (await import('./begin.js'))[name](...args);

function rateOf(job) {
  const { answer, reason } = health.service?.upload ?? {};
  const resting = { waiting: 'Waits for the one before', paused: 'Paused; what was sent is kept for a day' }[job.state];
  if (resting || ['broken', 'failed'].includes(job.state)) {
    return resting ?? '';
  }
  if (job.state === 'comparing') {
    return `Comparing with the file: ${of(job.checked, job.size)}`;
  }
  if (job.state === 'sending' && cutOff()) {
    return 'Waits for the connection; what was sent is kept for a day';
  }
  if (job.full) {
    return 'Waits for room; it goes on by itself';
  }
  if (!lost && (stale || answer === 'no') && (job.state !== 'sending' || !job.rate)) {
    return `Waits, because ${stale ? 'the hosts have no quorum' : reason}; it goes on by itself`;
  }
  if (job.state === 'checking') {
    return `Checking${job.checked ? `: ${of(job.checked, job.size)}` : ' and copying to other hosts'}`;
  }
  if (job.state === 'unpacking') {
    return `The hosts are unpacking ${job.step || 'it'}`;
  }
  if (job.still) {
    const why = answer === 'partly' ? `, because ${reason}` : ' for the hosts or the network';
    return `Waits${why}; it goes on by itself`;
  }
  return job.rate ? `${bytes(job.rate)}/s, ${span((job.size - job.sent) / job.rate)} left` : '';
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
  const spoken = {
    sending: `${Math.floor(percent / 10) * 10} percent of ${job.fields.name} sent`,
    checking: 'Checking',
  };
  return html`<div class="strip" role="progressbar" aria-valuenow=${percent} aria-valuemin="0" aria-valuemax="100"
      aria-label=${`${job.fields.name}: sent`}>
      ${Array.from({ length: TILES }, (_, n) => html`<i class=${tile(job, n)}></i>`)}
    </div>
    <span class="vh" role="status">${spoken[job.state] ?? ''}</span>`;
}

/** Which shade is which host, and which addresses take no pieces. */
function legend(job) {
  const routes = job.routes?.all ?? [];
  if (routes.length < 2 || cutOff()) {
    return nothing;
  }
  const name = (route) => health.status?.hosts.find((h) => h.api_url === route.url)?.name ?? new URL(route.url).host;
  const keyed = routes.filter(
    (r, n) =>
      r.worked || (r.direct && r.answers) || job.at.includes(n) || [...job.under.values()].some((u) => u.host === n),
  );
  const failing = routes.filter((r) => r.failures && r.silent && (!r.answers || r.restsUntil > Date.now()));
  const away = failing.filter((r) => r.worked || r.url === HOME);
  const hidden = failing.filter((r) => r.direct && !away.includes(r));
  const names = (some) => some.map(name).join(', ');
  const key = (route) => html`<span class="key"><i class=${shade(routes.indexOf(route))}></i>${name(route)}</span>`;
  const then = failing.length < routes.length ? 'The others take the pieces.' : 'It goes on by itself.';
  const remarks = [
    away.length && `${names(away)} ${away.length === 1 ? 'does' : 'do'} not answer. ${then}`,
    hidden.length && `This browser does not reach ${names(hidden)} directly, which can only cost speed.`,
  ];
  return html`<div class="f">${keyed.map(key)}<span class="sp"></span>
    ${remarks.filter(Boolean).map((text) => html`<span>${text}</span>`)}</div>`;
}

const tooSlow = (job) =>
  new Failure(
    `The connection ends each time before a piece of ${bytes(job.piece)} has arrived. ` +
      'A proxy probably limits the time of a request.',
    { help: 'The page keeps trying. Use a faster line, or ask an administrator to raise that limit.' },
  );

const fileField = (job) =>
  html`<input type="file" aria-label=${`File of ${job.fields.name}`} ?multiple=${job.disk} ?disabled=${job.comparing}
    @change=${({ target: { files } }) => files[0] && attempt(() => correcting('chooseAgain')(job, [...files]))} />`;

/** Other refusals, as for lack of room, may pass, and what was sent is then still of use. */
const isAboutTheFile = ({ status, changed }) => changed || [400, 415].includes(status);

function brokenCard(job) {
  // An image's record tells of a refusal without its status. Then, too, the same file may be of no use.
  if (job.refusal && (!job.refusal.status || isAboutTheFile(job.refusal))) {
    return problem(job.refusal);
  }
  const what = job.upload ? 'What was sent is kept for a day; choose' : 'Choose';
  const file = `the same file again (${job.mark.name})`;
  const doubt = `The page cannot tell whether ${job.doubtful?.name} is the file with which the upload began.`;
  return html`${problem(job.error ?? job.refusal)}
    <p>This upload ${job.refusal ? 'has failed' : 'was interrupted'}. ${what} ${file},
      ${job.disk ? 'or the same files of a folder, ' : ''}and it goes on.</p>
    ${fileField(job)} <span role="status">${job.comparing ? 'Comparing it with what was sent' : ''}</span>
    ${
      job.doubtful
        ? note(
            doubt,
            '',
            smallButton('It is the same', () => correcting('continueWith')(job, job.doubtful)),
          )
        : nothing
    }`;
}

/** Without a descriptor, the hosts cannot tell which files of an archive are its disks. */
function disksField(job) {
  if (!job.error.otherDisk || (job.further && job.allDisks)) {
    return nothing;
  }
  const submit = ({ disks }) =>
    correcting('chooseDisks')(job, disks.split(',').map((name) => name.trim()).filter(Boolean));
  const one = job.replaces || job.further;
  const which = job.further ? `in place of ${job.further}` : 'by its file name';
  const [label, pattern, example] = one
    ? [`Disk to import, ${which}`, '[^,]*[^\\s,][^,]*', 'system.qcow2']
    : ['Disks to import, by their file names and with commas between them', '.*[^\\s,].*', 'system.qcow2, data.qcow2'];
  const field = html`<input name="disks" required pattern=${pattern} placeholder=${example} />`;
  const send = submitButton(one ? 'Import it' : 'Import these', { look: 'btn' });
  return formFor(submit, [labelled(label, field), send], 'inline');
}

const failedCard = (job) => [problem(job.error), disksField(job)];

const sendingCard = (job) =>
  html`${job.state === 'sending' ? problem(job.full ?? (job.lanes?.stuck && tooSlow(job))) : nothing}
  ${strip(job)}${legend(job)}`;

/** An upload that waits or has failed may have been sent nearly whole, and that may still be of use. */
function hasSomethingToLose({ state, sent, upload, error }) {
  if (state === 'failed') {
    return upload && !isAboutTheFile(error);
  }
  return state !== 'waiting' || sent > 0 || upload;
}

const beforeCancel = (job) =>
  hasSomethingToLose(job) && {
    title: `Cancel the upload of ${job.fields.name}?`,
    text: html`<p>What was sent is deleted${job.allDisks ? ', except for disks that are ready' : ''}.
      The file on this computer stays as it is.</p>`,
    yes: 'Cancel the upload',
    no: 'Keep it',
  };

function jobButtons(job) {
  const resume = () => resumeJob(job);
  const ending = ['failed', 'broken'].includes(job.state) ? 'Give up' : 'Cancel';
  const startOver = async () => (await import('./add.js')).openUpload([], job);
  const isRefused = job.state === 'failed' ? !job.error.elsewhere : job.refusal;
  return html`${job.state === 'failed' && !isAboutTheFile(job.error) ? smallButton('Try again', resume) : nothing}
    ${isRefused ? smallButton('Start over…', startOver) : nothing}
    ${job.state === 'paused' ? smallButton('Go on', resume) : nothing}
    ${job.state === 'sending' && job.at ? smallButton('Pause', () => pauseJob(job)) : nothing}
    ${button(ending, () => dropJob(job), { look: 'btn sm', asks: () => beforeCancel(job) })}`;
}

const uploadCard = (job) => html`<section class="card up" aria-label=${`Upload of ${job.fields.name}`}>
  <div class="t">
    <b dir="auto">${job.fields.name}</b>
    <span>${job.state === 'broken' ? bytes(job.size) : of(job.sent, job.size)}</span>
    <span class="sp"></span><span class="mut">${rateOf(job)}</span>${jobButtons(job)}
  </div>
  ${({ failed: failedCard, broken: brokenCard }[job.state] ?? sendingCard)(job)}
</section>`;

/** An archive that was replaced cannot be finished, so the disks of the former build must go. */
async function askToImportAnew(job) {
  const images = (await imagesOf(job)).filter(Boolean);
  const remove = async (signal) => {
    for (const image of [...images].reverse()) {
      const request = (headers) => call('DELETE', `/v2/images/${image.id}`, { headers, signal });
      await asShown(image, PREVIEWED, request).catch(unlessGone);
    }
  };
  ask({
    title: `Import all disks of ${job.fields.name} again?`,
    text: html`<p>These images are deleted, and the disks come from the file that is at the URL now.</p>
      ${previewOf(images)}`,
    yes: 'Delete and start over',
    bad: true,
    run: (values, signal) => correcting('importAnew')(job, () => remove(signal), signal),
  });
}

/** The row of its image shows how far an import is. It needs a card only if it has failed, or needs the page. */
function importCard(job) {
  const failed = job.state === 'failed';
  const retry = job.error?.image
    ? smallButton(ACTIONS.retry.label, () => perform(ACTIONS.retry, job.error.image))
    : smallButton('Try again', () => resumeJob(job));
  const anew = job.step ? smallButton('Start over…', () => askToImportAnew(job)) : nothing;
  const dismiss = smallButton('Dismiss', () => closeJob(job));
  const doing = job.replaces
    ? 'Importing. It replaces the listed version while this page is open'
    : `Importing ${job.step || 'the first disk'}. Further disks follow while this page is open`;
  return !failed && !job.allDisks && !job.moreDisks?.length && !job.replaces
    ? nothing
    : html`<section class="card up" aria-label=${`Import of ${job.fields.name}`}>
    <div class="t"><b dir="auto">${job.fields.name}</b><span class="sp"></span>
      <span class="mut">${failed ? job.step && `Not imported: ${job.step}` : doing}</span>
      ${failed ? [job.error.onlyAnew ? nothing : retry, anew, dismiss] : nothing}</div>
    ${failed ? failedCard(job) : nothing}</section>`;
}

/** The image may have been edited since the card has appeared. */
const makeCurrentFrom = async (job) =>
  perform(ACTIONS.replace, await call('GET', `/v2/images/${job.made.id}`), () => closeJob(job));

const doneCard = (job) => html`<section class="card done" aria-label=${`Import of ${job.fields.name}`}>
  <div class="marked"><b dir="auto">${job.fields.name}</b> ${job.outcome}<span class="sp"></span>
    ${job.unlisted ? smallButton(ACTIONS.replace.label, () => makeCurrentFrom(job)) : nothing}
    ${smallButton('Close', () => closeJob(job))}</div>
  ${problem(job.unlisted)}${job.flaws.map((flaw) => note(`${flaw}.`))}${job.report || nothing}</section>`;

export const uploads = () =>
  jobs.map((job) => (job.state === 'done' ? doneCard : job.method ? importCard : uploadCard)(job));
