// Uploads and imports outlive the page. Each is stored whole when it is queued, and again after each step.
import { parsed } from './failure.js';

const STORED_JOBS = 'tessera.uploads'; // {key: {user, project, job}}
const SECRET_URL = 'tessera.url.'; // before a job's key

/**
 * fields: of the image; mark: of the file (marks.js); method: of the import from a URL; disk, allDisks, moreDisks:
 * what the hosts are to unpack; images: {slot: {key, id, begun}}; image: the one that gets the file; staged: it has
 * exactly the file; shared: it is an archive's own image; run: what its imports have told the hosts (export.js);
 * replaces: the ID of the listed version; refused: {message, help, status} of the request that has ended the last try.
 */
const STORED_MEMBERS = `fields size mark method disk allDisks moreDisks shared images image upload piece chunk digest
  staged run replaces refused`.split(/\s+/);

/** A URL may have a password or a signature, which must not stay in the browser after the tab is closed. */
export const withoutSecret = (url) => url?.replace(/\/\/[^/?#]*@/, '//').replace(/[?#].*/, '');

const storedEntries = () => parsed(localStorage.getItem(STORED_JOBS)) ?? {};
const storeEntry = (key, entry) =>
  localStorage.setItem(STORED_JOBS, JSON.stringify({ ...storedEntries(), [key]: entry }));

export function storeJob(job) {
  const members = Object.fromEntries(STORED_MEMBERS.map((name) => [name, job[name]]));
  const { uri, checksum_url: list } = job.method ?? {};
  if (uri !== withoutSecret(uri) || list !== withoutSecret(list)) {
    sessionStorage.setItem(SECRET_URL + job.key, JSON.stringify(job.method));
    members.method = { ...job.method, uri: withoutSecret(uri), checksum_url: withoutSecret(list), lacksSecret: true };
  }
  storeEntry(job.key, { user: job.user, project: job.project, job: members });
}

export function unstoreJob({ key }) {
  sessionStorage.removeItem(SECRET_URL + key);
  storeEntry(key, undefined);
}

export function storedJobs() {
  const entries = Object.entries(storedEntries()).filter(([, entry]) => entry.job);
  return entries.map(([key, { user, project, job: members }]) => {
    const job = { images: {}, ...members, key, user, project };
    const whole = job.method?.lacksSecret && parsed(sessionStorage.getItem(SECRET_URL + key));
    return whole ? { ...job, method: whole } : job;
  });
}

export const forgetSecretUrls = () =>
  Object.keys(sessionStorage).forEach((key) => key.startsWith(SECRET_URL) && sessionStorage.removeItem(key));
