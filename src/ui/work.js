// Work that takes time: waiting, repeating, stopping, and doing without an answer.

export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

export const hex = (data) => [...new Uint8Array(data)].map((b) => b.toString(16).padStart(2, '0')).join('');
export const newKey = () => hex(crypto.getRandomValues(new Uint8Array(16)));

/** Frees the memory now. Chromium would keep all that was read until it tidies up, even after data.transfer(0). */
export function free(data) {
  const { port1, port2 } = new MessageChannel();
  port1.postMessage(null, [data]);
  port2.close();
}

/** The digest in hexadecimal digits. Frees the data. */
export async function sha256(data) {
  const sum = crypto.subtle.digest('SHA-256', data);
  free(data); // the browser has made its own copy, and an upload reads other pieces meanwhile
  return hex(await sum);
}

/** The user has canceled the work before this step began, so the step has changed nothing. */
export class Stopped extends Error {}

export function throwIfStopped(signal) {
  if (signal?.aborted) {
    throw new Stopped();
  }
}

/**
 * The answer to a read that the page can do without, or `fallback` if the read fails. This is the only way to ignore
 * an error, which ESLint enforces. It is never for a change, whose failure the user must learn.
 */
export async function optional(read, fallback = null) {
  try {
    return await read;
  } catch { // eslint-disable-line no-restricted-syntax
    return fallback;
  }
}

const AT_A_TIME = 5; // a browser lets further requests wait, and their time would be over before they are sent

/** Runs f(item, n) for each item, a few at a time, and returns the results. It starts nothing after `signal`. */
export async function each(items, f, signal) {
  const results = [];
  let started = 0;
  const lane = async () => {
    while (started < items.length && !signal?.aborted) {
      const n = started++;
      results[n] = await f(items[n], n);
    }
  };
  await Promise.all(Array.from({ length: AT_A_TIME }, lane));
  return results;
}

/** The items in arrays of at most `size`. */
export const inParts = (items, size) =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, n) => items.slice(n * size, (n + 1) * size));

/** Calls f now and then every `ms`, while the tab is seen; the answer ends that. */
export function every(ms, f) {
  let timer = 0;
  let over = false;
  const turn = async () => {
    clearTimeout(timer);
    if (!document.hidden) {
      await f();
    }
    if (!over) {
      clearTimeout(timer);
      timer = setTimeout(turn, ms);
    }
  };
  const seen = () => document.hidden || turn();
  document.addEventListener('visibilitychange', seen);
  turn();
  return () => {
    over = true;
    clearTimeout(timer);
    document.removeEventListener('visibilitychange', seen);
  };
}
