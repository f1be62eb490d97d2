// What the hosts say that the user may do: the pages offer nothing else. The hosts decide each request again.
import { call, each, frozen, isReader, session } from './api.js';
import { update } from './ui.js';

const RIGHTS_OLD = 60000; // ms after which a host is asked again
const AT_ONCE = 100; // images in one request

const said = new Map(); // id of an image, or '' for the own project -> {names, members, stamp, at}
const asked = new Map(); // the same keys -> stamp, until the answer
let queue = []; // of these, what is asked for after this drawing
let whose = ''; // the user and project that these are about

async function readRights(keys) {
  const ids = keys.filter((key) => key);
  // Without an answer, what was said before stays. Hosts of an earlier version lack the call.
  const reply = await call('GET', `/v1/rights?images=${ids}`, { quiet: true }).catch(() => null);
  for (const key of keys) {
    const names = key ? (reply?.images[key] ?? (reply && [])) : reply?.rights;
    said.set(key, { names: names ? new Set(names) : said.get(key)?.names, members: reply ? reply.members?.[key] : said.get(key)?.members, stamp: asked.get(key), at: Date.now() });
    asked.delete(key);
  }
  update();
}

function askFor(key, stamp) {
  asked.set(key, stamp);
  if (queue.push(key) === 1) {
    setTimeout(() => {
      const keys = queue;
      queue = [];
      each(Array.from({ length: Math.ceil(keys.length / AT_ONCE) }, (_, n) => keys.slice(n * AT_ONCE, (n + 1) * AT_ONCE)), readRights);
    });
  }
}

/**
 * Whether the user may do that, which has its name in a policy file: to the image, or to new ones of the own project.
 * Until a host has said it, the role tells.
 */
export function may(right, image) {
  const [key, stamp] = image ? [image.id, image.updated_at] : ['', ''];
  const now = `${session?.user.id} ${session?.project?.id}`;
  if (whose !== now) {
    said.clear();
    whose = now;
  }
  const is = said.get(key);
  if (session && !asked.has(key) && (is?.stamp !== stamp || Date.now() - is.at > RIGHTS_OLD)) {
    askFor(key, stamp);
  }
  return is?.names ? is.names.has(right) : !isReader();
}

/** With how many projects the image is shared, as far as the user may know; undefined until a host has said it. */
export function memberCount(image) {
  may('get_members', image);
  return said.get(image.id)?.members;
}

/** A change of the members does not change the image's time, so the page has to ask again. */
export function membersChanged(image) {
  askFor(image.id, image.updated_at);
}

/** Whether the user may change that, and the hosts take changes now. */
export const mayNow = (right, image) => may(right, image) && !frozen();

/** Whether that may be done to one of these at least. Of many images, the rights in the own project tell. */
export const mayAny = (right, images) => (images.length > AT_ONCE ? may(right) : images.some((i) => may(right, i)));

const RIGHT_FOR = { public: 'publicize_image', community: 'communitize_image' };
/** Whether the user may make images so visible: new ones of the own project, or one of these. */
export const mayBe = (visibility, images) => {
  const right = RIGHT_FOR[visibility];
  return !right || (images ? mayAny(right, images) || images.some((i) => i.visibility === visibility) : may(right));
};
