// An upload in pieces, to several hosts at a time: what a host that dies, a login that ends or a reload interrupts
// goes on from the pieces that the library has.
import { HOME, call, fromHost, proxyGaveUp } from './api.js';
import { hashBeside } from './beside.js';
import { Failure, failure, refusalIn, unlessGone } from './failure.js';
import { LANES, Lanes } from './lanes.js';
import { Routes, ask } from './routes.js';
import { session, waitForLogin } from './session.js';
import { update } from './ui.js';
import { free, hex, newKey, optional, pause, sha256, throwIfStopped } from './work.js';
import { ZeroFinder, dataHeader, isZero } from './zeros.js';

const FULL = 8000; // before a piece is sent again for which there was no room
const STILL = 5000; // after which a host that takes nothing is asked whether it is there
const ANSWER = 10000; // for that answer, which a busy line holds up
const GONE = 300000; // a host, too, gives up a connection on which nothing comes for so long
const SLICE = 4 << 20; // bytes that are searched for zeros at once, between which the page can answer the user

const sizeOf = (job, n) => Math.min(job.piece, job.file.size - n * job.piece);
const pieceOf = (job, n) => job.file.slice(n * job.piece, (n + 1) * job.piece);

/** Notes what the library has. job.at has for each piece the position of its host in job.routes.all, or undefined. */
function take(job, upload) {
  job.upload = upload.id;
  job.piece = upload.piece_bytes;
  job.chunk = upload.digest_chunk_bytes;
  job.routes ??= new Routes();
  job.lanes ??= new Lanes();
  job.at = new Array(upload.piece_count);
  Object.values(upload.pieces).forEach((ranges, n) => {
    const route = job.routes.add(upload.hosts[n] ?? HOME);
    ranges.forEach(([first, last]) => job.at.fill(job.routes.all.indexOf(route), first, last + 1));
  });
  job.under = new Map(); // piece -> {host, loaded}
}

function count(job) {
  let sent = 0;
  job.at.forEach((_, n) => (sent += sizeOf(job, n)));
  job.under.forEach((u) => (sent += u.loaded));
  job.measure(sent);
}

/** One piece to one host, as bodyOf() has made it; the HTTP status, or 0 when the host is gone. */
function put(job, n, route, { body, parts }) {
  return new Promise((resolve) => {
    const xhr = new XMLHttpRequest();
    const under = { host: job.routes.all.indexOf(route), loaded: 0, xhr };
    const size = sizeOf(job, n);
    let watch = 0;
    let still = 0; // ms without progress
    // The system takes megabytes at once, and sends them for minutes on a slow line. Meanwhile nothing moves here, so
    // only a host that does not answer either is gone.
    const look = async () => {
      const mine = watch;
      still += STILL;
      const lives = still < GONE && (await ask(route.url, session?.token, ANSWER));
      if (mine !== watch) {
        return; // it moved meanwhile, or is over
      }
      if (lives) {
        watch = setTimeout(look, STILL);
      } else {
        xhr.abort();
      }
    };
    const moved = () => {
      clearTimeout(watch);
      still = 0;
      watch = setTimeout(look, STILL);
    };
    const over = (status) => {
      clearTimeout(watch);
      watch = 0;
      job.under.delete(n);
      count(job);
      resolve({ status, text: xhr.responseText, headers: { get: (name) => xhr.getResponseHeader(name) } });
    };
    job.under.set(n, under);
    xhr.open('PUT', `${route.url}/v1/uploads/${job.upload}/pieces`);
    xhr.setRequestHeader('X-Auth-Token', session.token);
    xhr.setRequestHeader('X-Tessera-Piece', n);
    xhr.setRequestHeader('Content-Type', 'application/octet-stream');
    if (parts) {
      xhr.setRequestHeader('X-Tessera-Data', dataHeader(parts));
    }
    xhr.upload.onprogress = (event) => {
      under.loaded = body.size && Math.round((event.loaded / body.size) * size); // progress counts the bytes of the file
      moved();
      count(job);
    };
    xhr.onload = () => over(xhr.status);
    xhr.onerror = xhr.onabort = () => over(0);
    moved();
    xhr.send(body);
  });
}

/** A failure after which only a new upload helps. */
const spoilt = (text = 'The file changed while it was sent, or it cannot be read any more.') => Object.assign(new Failure(text, { help: 'Start over, and choose the file again.' }), { changed: true });

const read = async (blob) => (await optional(blob.arrayBuffer())) ?? Promise.reject(spoilt());

/** {body, parts}: the piece without its zeros. `parts` is missing if the body is the whole piece. */
async function bodyOf(job, n) {
  const piece = pieceOf(job, n);
  const finder = new ZeroFinder();
  for (let at = 0; at < piece.size && !job.over; at += SLICE) {
    const data = await read(piece.slice(at, at + SLICE));
    finder.add(new Uint8Array(data));
    free(data);
  }
  const parts = finder.parts();
  const body = new Blob(parts.map(([from, to]) => piece.slice(from, to)));
  return body.size < piece.size ? { body, parts } : { body: piece };
}

/** Sends that piece until some host has it, or until its lane is closed. */
async function deliver(job, n, lane) {
  let request = await bodyOf(job, n);
  while (!job.over && lane < job.lanes.open) {
    const route = job.routes.choose(lane);
    if (!route || job.full?.until > Date.now()) {
      await pause(500);
      continue;
    }
    const token = session?.token;
    const status = await ask(route.url, token);
    if (job.over) {
      return;
    }
    const wasOpen = job.lanes.open;
    const reply = status === 200 ? await put(job, n, route, request) : { status, text: '', headers: new Headers() };
    if (job.over && reply.status !== 200) {
      return; // it was stopped here
    }
    if (reply.status === 200) {
      job.routes.delivered(route);
      job.lanes.arrived();
      job.at[n] = job.routes.all.indexOf(route);
      job.sums[n] = JSON.parse(reply.text).sha256;
      job.full = null;
      count(job);
      return;
    }
    if (reply.status === 401) {
      await waitForLogin(token);
    } else if (reply.status === 0 || reply.status >= 500 || [404, 408, 429, 499].includes(reply.status)) {
      if (reply.status === 404) {
        await patiently(job, 'GET', `/v1/uploads/${job.upload}`); // fails if the upload is gone; otherwise only that host does not know it
      }
      await bodyOf(job, n); // a changed file fails like a dead host, and this reads it in slices
      job.routes.failed(route);
      // A proxy may also just close the connection. Unlike a host that has died, it then still answers.
      if (status === 200 && (reply.status === 0 || proxyGaveUp(reply)) && (await ask(route.url, token)) === 200) {
        job.lanes.cutOff(wasOpen);
      }
    } else if (reply.status === 400 && request.parts) {
      request = { body: pieceOf(job, n) }; // a proxy may refuse the long header
    } else if (reply.status === 413 && fromHost(reply)) {
      job.full = Object.assign(failure(reply), { until: Date.now() + FULL }); // a proxy's 413 has no such id, and stays
      update();
    } else if (route.direct || !(await job.routes.answered().then(() => job.routes.choose(lane)?.direct))) {
      throw failure(reply); // otherwise a proxy may have refused, and there is a way around it by now
    }
  }
}

/** Returns the result of beside(sending), which runs meanwhile. */
async function sendMissing(job, hosts, beside) {
  const arrived = (n) => job.at[n] !== undefined;
  const left = Array.from(job.at.keys()).filter((n) => !arrived(n));
  const untouched = new Set(left);
  let failed = false;
  let lacking = left.length;
  const lane = async (k) => {
    while (lacking > 0 && !job.over) {
      if (k >= job.lanes.open || !left.length) {
        await pause(100); // this lane may open, or another one may give its piece back
        continue;
      }
      const n = left.shift();
      untouched.delete(n);
      await deliver(job, n, k);
      if (!arrived(n)) {
        left.unshift(n);
      } else {
        lacking--;
      }
    }
  };
  const sending = { begun: (n) => !untouched.has(n), arrived, stopped: () => failed || job.over };
  const sendAll = async () => {
    await Promise.all(Array.from({ length: LANES }, (_, k) => lane(k)));
    job.state = sending.stopped() ? job.state : 'comparing';
  };
  await job.routes.offer(hosts);
  try {
    const [, result] = await Promise.all([sendAll(), beside(sending)]);
    return result;
  } catch (error) {
    failed = true;
    lacking = 0;
    job.under.forEach((u) => u.xhr.abort());
    throw error;
  }
}

/** Calls that wait for hosts to come back, as long as it takes. */
export async function patiently(job, method, path, options) {
  const key = newKey();
  for (;;) {
    try {
      return await call(method, path, { key, ...options });
    } catch (error) {
      if ((error.status && error.status !== 503) || job.over) {
        throw error;
      }
      await pause(2000);
      throwIfStopped({ aborted: job.over });
    }
  }
}

/** The digest of a piece, by chunks if the upload says so. */
async function pieceSum({ chunk }, data) {
  if (!chunk) {
    return sha256(data);
  }
  const names = new Uint8Array(32 * Math.ceil(data.byteLength / chunk));
  for (let n = 0; n < names.length / 32; n++) {
    const part = new Uint8Array(data).subarray(n * chunk, (n + 1) * chunk);
    if (!isZero(part)) {
      names.set(new Uint8Array(await crypto.subtle.digest('SHA-256', part)), 32 * n);
    }
  }
  free(data);
  return sha256(names.buffer);
}

const sumOf = async (job, file, n) => pieceSum(job, await read(file.slice(n * job.piece, (n + 1) * job.piece)));

const digestOf = (sums) => sha256(Uint8Array.from(sums.join('').match(/../g), (b) => parseInt(b, 16)).buffer);

/** The digest of each piece of the file. Without `sending`, all have arrived. */
async function hashFile(job, sending = { begun: () => true, arrived: () => true, stopped: () => job.over }) {
  const hash = (n) => {
    job.checked = n * job.piece;
    update();
    return sumOf(job, job.file, n);
  };
  return (await hashBeside(job.at.length, sending, hash)) ?? Promise.reject(spoilt());
}

/** Compares what has arrived with `sums`, or else with the file. Returns the digest for the seal. */
async function compare(job, sums) {
  job.state = 'comparing';
  sums ??= await hashFile(job);
  await read(job.file.slice(0, 1)); // fails if the file has got another time since the last piece was read
  if (job.over) {
    return undefined;
  }
  if (sums.some((sum, n) => sum !== (job.sums[n] ??= sum))) {
    throw spoilt();
  }
  job.digest = await digestOf(job.sums);
  job.keep();
  return job.digest;
}

/** If the reply to an earlier request was lost with its page, the image has an upload already, in which nothing has arrived. */
async function begun(job, path, options) {
  try {
    return await call('POST', path, options);
  } catch (error) {
    const earlier = error.status === 409 && (await call('GET', '/v1/uploads')).uploads.find((u) => u.image === job.image && !u.stage === !job.disk && u.size === job.size);
    return earlier ? call('GET', `/v1/uploads/${earlier.id}`) : Promise.reject(error);
  }
}

/** Sends what the library lacks of job.file, and waits until the image has exactly that file. A packed file, which has job.disk, is staged. */
export async function send(job) {
  const path = () => `/v1/uploads/${job.upload}`;
  const foreign = () => Object.assign(spoilt('Another client wrote other data to this upload.'), { foreign: true });
  const begin = `/v1/uploads?keep_image=false${job.disk ? '&stage=true' : ''}&chunk_digests=true&fingerprint=${hex(crypto.getRandomValues(new Uint8Array(32)))}`; // no command takes it for its own
  let digest;
  job.sums = (job.upload && job.sums) || []; // the SHA-256 of each piece, as far as it is known
  let now = job.upload ? await patiently(job, 'GET', path()) : await begun(job, begin, { body: { image: job.image, size: job.file.size } });
  take(job, now);
  job.digest = undefined;
  job.keep();
  for (let sealed = false; !job.over; now = await patiently(job, 'GET', path())) {
    if (now.state === 'failed' && sealed) {
      throw refusalIn(now);
    }
    const open = now.state === 'uploading' || now.state === 'failed'; // also after the seal, if a piece was lost
    let sums;
    if (open) {
      job.state = 'sending';
      take(job, now);
      sums = await sendMissing(job, now.hosts, (sending) => (digest ? null : hashFile(job, sending)));
    }
    if (!job.over) {
      digest ??= await compare(job, sums);
    }
    if (job.over) {
      return;
    }
    Object.assign(job, { state: 'checking', checked: now.bytes_checked });
    update();
    if (now.state === 'complete') {
      if (now.digest !== digest) {
        throw foreign();
      }
      return;
    }
    if (open) {
      const { pieces } = await patiently(job, 'GET', `${path()}/pieces`);
      if (pieces.some((p) => p.sha256 !== job.sums[p.piece])) {
        throw foreign();
      }
      // 409: a piece was lost or replaced just now
      sealed = await patiently(job, 'POST', `${path()}/seal`, { body: { digest } }).catch((error) => error.status !== 409 && Promise.reject(error));
    }
    await pause(open && sealed ? 0 : 700);
  }
}

/** Is this the file of that job? It must have the digest if that is known, and otherwise every piece that has arrived. */
export async function same(job, file) {
  const sums = [];
  if (file.size !== job.size) {
    return false;
  }
  if (job.digest) {
    while (sums.length * job.piece < file.size) {
      sums.push(await sumOf(job, file, sums.length));
    }
    return (await digestOf(sums)) === job.digest;
  }
  const none = { pieces: [] };
  const { pieces } = job.upload ? (await call('GET', `/v1/uploads/${job.upload}/pieces`).catch(unlessGone)) ?? none : none;
  for (const p of pieces) {
    if ((sums[p.piece] = await sumOf(job, file, p.piece)) !== p.sha256) {
      return false;
    }
  }
  job.sums = sums;
  return true;
}
