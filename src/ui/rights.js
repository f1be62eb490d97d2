// What the hosts say that the user may do: the pages offer nothing else. The hosts decide each request again.
import { call, frozen } from './api.js';
import { holderOf, isReader, onForget, session } from './session.js';
import { update } from './ui.js';
import { each, inParts, optional } from './work.js';

const RIGHTS_AT_ONCE = 100; // images in one request

const granted = new Map(); // id of an image, or '' for the own project -> {names, members}
const rightsAsked = new Set(); // the same keys, if they were asked for since the last refresh
let rightsQueue = []; // of these, what is asked for after this drawing

/** The list was read again. What is drawn next asks again, and keeps the earlier answer until then. */
export const expireRights = () => rightsAsked.clear();

onForget(() => {
  granted.clear();
  expireRights();
});

async function readRights(keys) {
  const holder = holderOf(session);
  const reply = holder && (await optional(call('GET', `/v1/rights?images=${keys.filter(Boolean)}`, { quiet: true })));
  if (reply && holder === holderOf(session)) {
    for (const key of keys) {
      granted.set(key, { names: new Set(key ? reply.images[key] : reply.rights), members: reply.members[key] });
    }
    update();
  }
}

function rightsOf(image) {
  const key = image?.id ?? '';
  if (session && !rightsAsked.has(key)) {
    rightsAsked.add(key);
    if (rightsQueue.push(key) === 1) {
      setTimeout(() => {
        each(inParts(rightsQueue, RIGHTS_AT_ONCE), readRights);
        rightsQueue = [];
      });
    }
  }
  return granted.get(key);
}

/**
 * Whether the user may do that, which has its name in a policy file: to the image, or to new ones of the own project.
 * Until a host has said it, the role tells.
 */
export const may = (right, image) => rightsOf(image)?.names.has(right) ?? !isReader();

/** With how many projects the image is shared, as far as the user may know; undefined until a host has said it. */
export const memberCount = (image) => rightsOf(image)?.members;

/** The same by the IDs of these images, as it is now. */
export async function readMemberCounts(images) {
  const read = async (some) => (await call('GET', `/v1/rights?images=${some.map(({ id }) => id)}`)).members;
  return Object.assign({}, ...(await each(inParts(images, RIGHTS_AT_ONCE), read)));
}

/** Whether the user may change that, and the hosts take changes now. */
export const mayNow = (right, image) => may(right, image) && !frozen();

/** Whether that may be done to one of these at least. Of many images, the rights in the own project tell. */
export const mayAny = (right, images) =>
  images.length > RIGHTS_AT_ONCE ? may(right) : images.some((i) => may(right, i));

const RIGHT_FOR = { public: 'publicize_image', community: 'communitize_image' };
/** Whether the user may make images so visible: new ones of the own project, or one of these. */
export const mayBe = (visibility, images) => {
  const right = RIGHT_FOR[visibility];
  return !right || (images ? mayAny(right, images) || images.some((i) => i.visibility === visibility) : may(right));
};
