// A change hits an image only while it is as the page has shown it.
//
// The request names that state, and the host answers 412 if it no longer holds. That does not say what differs,
// and a header has no room for long values. So the page also looks at the image just before.
import { call } from './api.js';
import { Failure } from './failure.js';
import { MARK } from './history.js';

/** What the user knows an image by, wherever a button stands. */
export const KNOWN_BY = ['name', 'owner'];
/** What a question shows of each image. */
export const PREVIEWED = [...KNOWN_BY, 'visibility', 'checksum', 'os_hidden', MARK];

const FACT_WORDS = { checksum: 'data', [MARK]: 'place in the history' };
const CONDITION_MAX = 4000; // characters, because proxies limit the length of a header
const LOOKS = 3;

/** The image is no longer as it was shown. `present` is its record now, and `key` what differs. */
export class Differs extends Failure {
  constructor(present, key) {
    const listing = `It has ${present.os_hidden ? 'been hidden' : 'become the listed version'} meanwhile`;
    const fact = `Its ${FACT_WORDS[key] ?? key} has changed since it was listed`;
    super(`${key === 'os_hidden' ? listing : fact}, so it was left alone.`, { status: 412, help: 'Look at it again.' });
    Object.assign(this, { present, key });
  }
}

/** `wanted` has the values that the change sets, which an earlier try may have set already. */
export function differenceOf(shown, present, keys, wanted = {}) {
  const differs = (key) => (present[key] ?? null) !== (shown[key] ?? null) && present[key] !== (wanted[key] ?? {});
  const key = keys.find(differs);
  return key && new Differs(present, key);
}

const inAscii = (value) =>
  JSON.stringify(value).replace(/[^ -~]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);

/** The header that expects these values of the record. One that is too long for it is left to the look. */
export function expecting(record, keys) {
  let facts = {};
  for (const key of keys) {
    const more = { ...facts, [key]: record[key] ?? null };
    facts = inAscii(more).length <= CONDITION_MAX ? more : facts;
  }
  return { 'X-Tessera-Expect': inAscii(facts) };
}

/** Returns change(present record). A 412 only says that something differs, so the next look finds out what. */
export async function afterLook({ id }, change) {
  for (let look = 1; ; look++) {
    try {
      return await change(await call('GET', `/v2/images/${id}`));
    } catch (error) {
      if (error.status !== 412 || error instanceof Differs || look === LOOKS) {
        throw error;
      }
    }
  }
}

/** Returns change(headers of its request, present record), or throws Differs if a key is not as in `image`. */
export const asShown = (image, keys, change, wanted) =>
  afterLook(image, (present) => {
    const difference = differenceOf(image, present, keys, wanted);
    return difference ? Promise.reject(difference) : change(expecting(present, keys), present);
  });

/** A text that changes when anything does that a question would show of this value, which may contain images. */
export const gistOf = (value) =>
  JSON.stringify(value, (_, part) => (part?.schema ? ['id', ...PREVIEWED].map((key) => part[key]) : part));
