// The addresses to which an upload sends its pieces.
//
// Sending to several hosts at once is faster, but their own addresses often do not work: the browser may not trust their
// certificates, and a firewall, NAT or an SSH tunnel may hide them. So such an address gets pieces only after it has answered,
// and no piece waits for that answer. The page's own address takes the pieces while no other one does.
import { HOME, fromHost, unreached } from './api.js';
import { session } from './session.js';
import { optional, pause } from './work.js';

const FIRST_ANSWERS = 1000; // ms for which the first pieces wait, so that they go to different hosts
const REST = 3000; // ms before an address that has failed is tried again; this doubles with each failure in a row
const REST_MAX = 60000;

/** Would that host take a piece? Its status, or 0: a refusal is learnt before 32 MiB are sent for nothing. */
export async function ask(url, token, ms = 5000) {
  const init = { headers: { 'X-Auth-Token': token }, credentials: 'omit', signal: AbortSignal.timeout(ms) };
  return (await optional(fetch(`${url}/v1/endpoints`, init)))?.status ?? 0;
}

/** This needs no login, so a host also answers while it waits for Keystone. */
async function isSilent(url) {
  const reply = await optional(fetch(`${url}/health/service`, { credentials: 'omit', signal: AbortSignal.timeout(5000) }));
  return !reply || !fromHost(reply);
}

/**
 * A route is {url, direct, answers, worked, failures, silent, restsUntil, asking}. It is `direct` if it is a host's own
 * address, and `silent` if no host was there after its last failure.
 */
export class Routes {
  /** The page's own address is always among them. Routes are only added, so their positions stay. */
  all = [];

  add(url) {
    let route = this.all.find((r) => r.url === url);
    if (!route) {
      route = { url, direct: false, answers: url === HOME, worked: false, failures: 0, restsUntil: 0, asking: null };
      this.all.push(route);
    }
    return route;
  }

  /** Takes the addresses of the hosts that are up now, and gives them a moment to answer. */
  async offer(urls) {
    urls.forEach((url) => this.add(url));
    this.add(HOME);
    this.all.forEach((r) => (r.direct = urls.includes(r.url)));
    this.askSilent();
    await Promise.race([this.answered(), pause(FIRST_ANSWERS)]);
  }

  /** Resolves when the addresses that may work have answered, or failed to. */
  answered() {
    return Promise.all(this.all.filter((r) => !unreached.includes(r.url)).map((r) => r.asking));
  }

  askSilent() {
    for (const route of this.all.filter((r) => r.direct && !r.answers && !r.asking && r.restsUntil <= Date.now())) {
      route.asking = ask(route.url, session?.token).then((status) => {
        route.asking = null;
        route.answers = status === 200;
        route.worked ||= route.answers;
        if (!route.answers) {
          this.failed(route);
        }
      });
    }
  }

  /** The route for the next piece of that lane, or undefined while none works. */
  choose(lane) {
    this.askSilent();
    const usable = this.all.filter((r) => r.answers && r.restsUntil <= Date.now());
    const direct = usable.filter((r) => r.direct);
    return direct.length ? direct[lane % direct.length] : usable.find((r) => r.url === HOME);
  }

  /** The page's own address is the last resort, so it never rests for long. */
  failed(route) {
    const home = route.url === HOME;
    route.answers = home;
    route.restsUntil = Date.now() + (home ? REST : Math.min(REST * 2 ** route.failures, REST_MAX));
    route.failures++;
    isSilent(route.url).then((silent) => (route.silent = silent));
  }

  delivered(route) {
    route.failures = 0;
    route.worked = true;
  }
}
