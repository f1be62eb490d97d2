// An image's data: its download, and what administrators do to its replicas.
import { call, site } from './api.js';
import { ask, show, workIn } from './dialog.js';
import { Failure, inPageWords } from './failure.js';
import { nameOf, refresh, reread } from './list.js';
import { whichVersion } from './preview.js';
import { KNOWN_BY, asShown } from './shown.js';
import { html, labelled, note, nothing, saveFrom, say, update } from './ui.js';
import { cap, count, number } from './words.js';
import { each, optional } from './work.js';

const LONG = 600000; // ms for a call that reads data

export const FAULTS = {
  data_lost: 'No host has all of this image’s data, so downloads fail. An administrator can restore it from a backup.',
  unavailable:
    'This image cannot be downloaded at present, because the hosts or disks with its data are out of service. ' +
    'Keep it until an administrator has brought them back.',
};

/** The browser's own download writes to disk and can go on after a break, but it tells the page of no refusal. */
export async function download({ id, size }) {
  const known = await optional(call('GET', `/v1/image-faults?image=${id}`));
  const fault = FAULTS[known?.images[0]?.fault ?? (known?.unavailable.length && 'unavailable')];
  if (fault) {
    throw new Failure(fault);
  }
  if (size) {
    await call('GET', `/v2/images/${id}/file`, { headers: { Range: 'bytes=0-0' }, raw: true, ms: 30000 });
  }
  const { url } = await call('POST', `/v1/images/${id}/ticket`);
  saveFrom(site() + url);
  say('The download begins');
}

function findings(found) {
  const flaws = [found.finding, found.nova].filter(Boolean).map((text) => note(`${cap(inPageWords(text))}.`));
  return html`<p>The data is ${found.data_is ?? found.format}, and the image declares ${found.disk_format}.</p>
    ${flaws}<p role="status">${found.ok && !flaws.length ? 'The host has found no flaw.' : 'It has a flaw.'}</p>`;
}

export function inspectImage(image) {
  const form = { found: null };
  const body = () =>
    form.found ? findings(form.found) : form.busy ? html`<p>A host is reading the data…</p>` : nothing;
  show(`Inspection of ${nameOf(image)}`, body, { form });
  workIn(form, async () => (form.found = await call('GET', `/v1/images/${image.id}/inspect`, { ms: LONG })));
}

const readReplicas = (image) => call('GET', `/v1/images/${image.id}/replicas`);

/** Lets the host read all of its replica, and keeps `result.text` up to date. */
async function verifyOn(image, result, signal) {
  let [from, faulty] = [0, 0];
  for (let chunks = 1; from < chunks;) {
    const body = { host: result.host, from };
    const part = await call('POST', `/v1/images/${image.id}/verify`, { body, signal, ms: LONG });
    [from, chunks, faulty] = [part.next, part.chunks, faulty + part.bad + part.gone];
    result.text = `${number(from)} of ${count(chunks, 'chunk')} read`;
    update();
  }
  return faulty
    ? `${count(faulty, 'chunk was', 'chunks were')} damaged or missing. Verify again to see the repair.`
    : 'Sound';
}

export function verify(image) {
  const form = { results: [] };
  const row = ({ host, text }) => html`<div class="item"><b>${host}</b><span>${text}</span></div>`;
  const body = () => html`<p>Each host reads and hashes its replica. Closing this dialog stops that.</p>
    <div role="status">${form.results.map(row)}</div>`;
  show(`Verify ${nameOf(image)}`, body, { form });
  workIn(form, async (signal) => {
    form.results = (await readReplicas(image)).replicas.map(({ host }) => ({ host, text: 'Waiting' }));
    const read = async (result) => {
      result.text = await verifyOn(image, result, signal).catch((error) => `Not verified: ${error.message}`);
    };
    await each(form.results, read, signal);
    refresh();
  });
}

export async function setReplicas(image) {
  const { replicas, replicas_wanted: wanted } = await readReplicas(image);
  const field = html`<input name="replicas" type="number" min="1" autofocus .value=${wanted ?? ''} />`;
  ask({
    title: `Replicas of ${nameOf(image)}`,
    text: html`${whichVersion(image)}<p>It is on ${replicas.map((r) => r.host).join(', ') || 'no host'}.
      With one replica, the loss of one disk loses the image.</p>
      ${labelled('Number of replicas', field, 'Leave it empty for the cluster’s setting')}`,
    yes: 'Set',
    run: async (typed, signal) => {
      const body = { replicas: typed.replicas ? Number(typed.replicas) : null };
      const put = (headers) => call('PUT', `/v1/images/${image.id}/replicas`, { body, headers, signal });
      await asShown(image, KNOWN_BY, put);
      say('The number of replicas is set');
      await reread([image.id]);
    },
  });
}
