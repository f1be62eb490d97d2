// How the library is, as the hosts said it last, and where its images are.
import { call, findHosts, lost, noteQuorum, readList } from './api.js';
import { rereadLogin } from './login.js';
import { isAdmin, onForget, tell } from './session.js';
import { optional } from './work.js';

/** As it was heard last. status: for administrators alone; read, write: what works, for all. */
export const health = { status: null, service: null, at: 0, error: null };

/** The words for the hosts' answers, the worst first. */
const TROUBLES = [
  ['download', 'no', 'Not available', 'Images cannot be downloaded.'],
  ['address', 'no', 'Address gone', 'Clients cannot reach the library at its address.'],
  ['login', 'no', 'No logins now', 'Nobody can log in.'],
  ['upload', 'no', 'No uploads now', 'Images can be downloaded, but not uploaded.'],
  ['download', 'partly', 'Some downloads fail', 'Some downloads fail.'],
  ['login', 'partly', 'Some logins fail', 'Some logins fail.'],
  ['upload', 'partly', 'Some uploads fail', 'Some uploads fail.'],
  ['address', 'partly', 'Partly reachable', 'Some clients may not reach the library.'],
].map(([action, answer, label, sentence]) => ({ action, answer, label, sentence }));

export function trouble() {
  const worst = TROUBLES.find((t) => health.service?.[t.action]?.answer === t.answer);
  const both = worst?.label === 'No uploads now' && health.service.download.answer === 'partly';
  return both ? { ...worst, sentence: 'Images cannot be uploaded, and some downloads fail.' } : worst;
}

const REFUSING = ['NO_QUORUM', 'NO_ROOM', 'STARTING'];
/** The hosts take changes now, as far as their status tells: the pages for administrators offer none otherwise. */
export const takesChanges = () =>
  !!health.status && !health.error && !lost && !health.status.warnings.some((w) => REFUSING.includes(w.code));

/** It needs no login, so it also answers while no token can be checked. */
const readService = () => call('GET', '/health/service', { quiet: true, token: null });

const addressesOf = (status) => status?.hosts.map((h) => `${h.api_url} ${h.state}`).join();

export async function refreshHealth() {
  try {
    const before = addressesOf(health.status);
    health.status = isAdmin() ? await call('GET', '/v1/status') : null;
    if (before && before !== addressesOf(health.status)) {
      findHosts(true);
    }
    health.service = health.status?.service ?? (await readService());
    if (health.status?.ready ?? health.service.upload.answer !== 'no') {
      noteQuorum();
    }
    Object.assign(health, { at: Date.now(), error: null });
  } catch (error) {
    health.service = lost ? health.service : await optional(readService());
    health.error = error;
    if (error.status === 403) {
      await rereadLogin();
    }
  }
  tell();
}

/** Which hosts hold an image: id -> {host: state}; for administrators, up to 20,000 images. */
export let places = new Map();
/** The images that have too few replicas, and no host to make the others. */
export let lacking = new Set();

let placesAt = 0;

onForget(() => {
  Object.assign(health, { status: null, error: null });
  [places, lacking, placesAt] = [new Map(), new Set(), 0];
});

export async function readPlaces() {
  if (!isAdmin() || Date.now() - placesAt < places.size * 5) {
    return; // a long list is read less often
  }
  placesAt = Date.now();
  const nextOf = (page) => `/v1/replicas?marker=${page.next}`;
  const images = (await optional(readList('/v1/replicas', 'images', { most: 20000, nextOf })))?.items;
  if (images && isAdmin()) {
    places = new Map(images.map((i) => [i.id, Object.fromEntries(i.replicas.map((r) => [r.host, r.state]))]));
    lacking = new Set(images.filter((i) => i.lacks.includes('replicas')).map((i) => i.id));
    tell();
  }
}
