// What can be done to images. This one table serves the menu of a row, the panel and the selection.
//
// An action has these members:
// - label, and `many` if a selection can take it too;
// - right: its name in a policy file, or `admin` for administrators; `reads` if it works without a quorum;
// - fits(image): whether the image's state allows it, and `needs` says that in words;
// - either open(image, or the selection, then) for a dialog of its own,
// - or call(image, values, signal), `done` for the report, and question(images). One image may need no question.
//   If the question depends on other images, look(images) reads them first, and its result is the second argument.
// The panel has a button for those with `button`. It shows those with `apart` beside the facts that they change.
import { call, frozen, readList, setField } from './api.js';
import { askToChange, changeAll, itOrThem, leftOut, what } from './batch.js';
import { attempt } from './dialog.js';
import { Failure } from './failure.js';
import { FORMATS, ambiguousNames } from './fields.js';
import { conditionOf, hasData, isDeleted, kindOf, nameOf, now, ownerOf } from './list.js';
import { checkUnchanged, previewOf } from './preview.js';
import { may, mayAny, mayBe } from './rights.js';
import { holderOf, isAdmin, session } from './session.js';
import { html, note, nothing } from './ui.js';
import { count, dayAndHour } from './words.js';
import { each, throwIfStopped } from './work.js';

const fromModule =
  (load, name) =>
  async (...args) =>
    (await load())[name](...args);
const deletion = (name) => fromModule(() => import('./deletion.js'), name);
const sharing = (name) => fromModule(() => import('./share.js'), name);
const storage = (name) => fromModule(() => import('./storage.js'), name);

const isActive = (image) => image.status === 'active';
const isPresent = (image) => !isDeleted(image);
const setting = (key, value) => (image, values, signal) => setField(image.id, key, value, signal);
const posting = (pathOf, ms) => (image, values, signal) => call('POST', pathOf(image.id), { signal, ms });
const forSeveral = (verb, text) => (images) =>
  images.length > 1 && { title: `${verb} ${what(images)}?`, text, yes: verb };

/** The project's answer to an offer of the image, if it is known. */
function answerTo(image) {
  const members = now.opened.id === image.id ? now.opened.members : [];
  const listed = now.offers.includes(image) ? 'pending' : now.declined.includes(image) && 'rejected';
  const isForeign = image.visibility === 'shared' && image.owner !== session.project?.id;
  const accepted = isForeign && !isAdmin() && !image.os_hidden ? 'accepted' : undefined; // or the list would lack it
  return listed || (isForeign && members.find((m) => m.member_id === session.project?.id)?.status) || accepted;
}

const answering = (yes, status, outcome) => ({
  label: yes,
  right: 'modify_member',
  fits: (image) => isPresent(image) && ![undefined, status].includes(answerTo(image)),
  question: ([image]) => ({
    title: `${yes} the image`,
    text: `${nameOf(image)} of project ${ownerOf(image)} ${outcome}`,
    yes,
  }),
  call: ({ id }, values, signal) =>
    call('PUT', `/v2/images/${id}/members/${session.project.id}`, { body: { status }, signal }),
  done: `${yes.toLowerCase().replace(/e$/, '')}ed`,
});

export const audiences = {
  private: 'Private: this project alone',
  shared: 'Shared: projects that you choose',
  community: 'Community: everybody who asks for it',
  public: 'Public: in everybody’s list',
};

/** If the images differ, nothing is chosen at first. Otherwise a stray Enter would give all the visibility of one. */
function visibilityQuestion(images) {
  const choice = ([value, words]) =>
    html`<p><label><input type="radio" name="wanted" value=${value} required
      ?checked=${images.every((i) => i.visibility === value)} />
      ${words}${value === 'shared' ? ', or chose earlier' : ''}</label></p>`;
  const fields = () =>
    Object.entries(audiences)
      .filter(([value]) => mayBe(value, images))
      .map(choice);
  return { title: `Who may use ${what(images)}?`, fields, yes: 'Change', listsOne: true };
}

/** Versions share their name, and some their minute. */
export const versionOf = (image) => `${dayAndHour(image.created_at)}, …${image.id.slice(-8)}`;

const hasListedRival = ({ id }) => now.opened.id === id && now.opened.versions.some((v) => v.id !== id && !v.os_hidden);

/** The names that would fit several listed images of one owner. Nova's snapshots and backups may well share theirs. */
async function namesInConflict(hidden) {
  const images = hidden.filter((image) => image.name && image.owner && kindOf(image) === 'images');
  const name = images.length === 1 ? `&name=eq:${encodeURIComponent(images[0].name)}` : '';
  const listedOf = (owner) =>
    readList(`/v2/images?limit=1000&visibility=all&owner=${encodeURIComponent(owner)}${name}`, 'images');
  const lists = await each([...new Set(images.map((image) => image.owner))], listedOf);
  const listed = lists.flatMap(({ items }) => items);
  return ambiguousNames(images, listed);
}

function unhideQuestion(images, names) {
  if (!names.length) {
    return forSeveral('Unhide', 'They are in the lists again.')(images);
  }
  const which = names.length === 1 ? `The name “${names[0]}”` : `Each of ${names.length} names, such as “${names[0]}”,`;
  const warning = `${which} will fit several images, so tools that look an image up by its name will fail.`;
  const fields = () => html`${note(warning)}<p>To go back to an old version, use “Make current version…” instead.</p>`;
  return { title: `Unhide ${what(images)}?`, fields, yes: 'Unhide', bad: true };
}

const ifOldHost = (error) =>
  Promise.reject(error.reason === 'unknown_request' ? new Failure('This needs all hosts to be upgraded.') : error);

export const ACTIONS = {
  download: {
    label: 'Download',
    button: 'pri',
    right: 'download_image',
    reads: true,
    fits: (image) => isActive(image) || (hasData(image) && isAdmin()),
    open: storage('download'),
  },
  links: { label: 'Link…', button: true, right: 'download_image', fits: isActive, open: sharing('links') },
  // Nobody may download a deactivated image, but its links would work again when it is reactivated.
  restingLinks: {
    label: 'Links…',
    button: true,
    right: 'get_image',
    open: sharing('links'),
    fits: (image) => image.status === 'deactivated' && may('download_image'),
  },
  retry: {
    label: 'Retry import…',
    button: 'pri',
    right: 'upload_image',
    fits: (image) => image.status === 'queued' && conditionOf(image) === 'killed',
    open: fromModule(() => import('./add.js'), 'retryImport'),
  },
  accept: { ...answering('Accept', 'accepted', 'will be in your list, and VMs can start from it.'), button: true },
  decline: answering('Decline', 'rejected', 'will not be in your list. You can accept it later, under “Declined”.'),
  share: { label: 'Share…', button: true, right: 'add_member', fits: isPresent, open: sharing('share') },
  edit: {
    label: 'Edit…',
    button: true,
    right: 'modify_image',
    fits: isPresent,
    open: fromModule(() => import('./editor.js'), 'edit'),
  },
  copy: {
    label: 'Make a copy…',
    right: 'download_image',
    fits: (image) => isActive(image) && image.size > 0 && may('add_image') && may('upload_image'),
    open: fromModule(() => import('./copy.js'), 'copyImage'),
  },
  visibility: {
    label: 'Visibility…',
    many: 'button',
    right: 'modify_image',
    fits: isPresent,
    question: visibilityQuestion,
    done: 'changed',
    call: async (image, { wanted }, signal) => {
      await checkUnchanged(image, { visibility: wanted });
      await setField(image.id, 'visibility', wanted, signal);
    },
  },
  owner: {
    label: 'Change owner…',
    apart: true,
    right: 'change_owner',
    fits: (image) => isPresent(image) && isAdmin(),
    open: sharing('changeOwner'),
  },
  deactivate: {
    label: 'Deactivate…',
    many: 'button',
    right: 'deactivate',
    fits: isActive,
    needs: 'that are ready',
    done: 'deactivated',
    question: (images) => ({
      title: `Deactivate ${what(images)}?`,
      text:
        `No new VM can start from ${itOrThem(images)}, and nobody but administrators can download the data. ` +
        `Running VMs are not affected. You can reactivate ${itOrThem(images)} at any time.`,
      yes: 'Deactivate',
    }),
    call: posting((id) => `/v2/images/${id}/actions/deactivate`),
  },
  reactivate: {
    label: 'Reactivate',
    many: 'button',
    right: 'reactivate',
    needs: 'that are deactivated',
    done: 'reactivated',
    fits: (image) => image.status === 'deactivated',
    question: forSeveral('Reactivate', 'VMs can start from them again, and their links work again.'),
    call: posting((id) => `/v2/images/${id}/actions/reactivate`),
  },
  protect: {
    label: 'Protect from deletion',
    many: true,
    right: 'modify_image',
    needs: 'that are not protected',
    done: 'protected',
    fits: (image) => isPresent(image) && !image.protected,
    question: forSeveral('Protect', 'Nobody can delete them until the protection is removed.'),
    call: setting('protected', true),
  },
  unprotect: {
    label: 'Remove protection',
    many: true,
    right: 'modify_image',
    needs: 'that are protected',
    done: 'unprotected',
    fits: (image) => isPresent(image) && image.protected,
    question: forSeveral('Unprotect', 'They can then be deleted.'),
    call: setting('protected', false),
  },
  hide: {
    label: 'Hide',
    many: true,
    right: 'modify_image',
    needs: 'that are listed',
    done: 'hidden',
    fits: (image) => isPresent(image) && !image.os_hidden,
    question: forSeveral('Hide', 'Lists leave them out, for all projects. They can still be used by their IDs.'),
    call: setting('os_hidden', true),
  },
  unhide: {
    label: 'Unhide',
    many: true,
    right: 'modify_image',
    needs: 'that are hidden',
    done: 'unhidden',
    fits: (image) => isPresent(image) && image.os_hidden,
    look: namesInConflict,
    question: unhideQuestion,
    call: setting('os_hidden', false),
  },
  replace: {
    label: 'Make current version…',
    right: 'modify_image',
    done: 'made current',
    fits: (image) =>
      isActive(image) && !!image.name && kindOf(image) === 'images' && (image.os_hidden || hasListedRival(image)),
    question: ([image]) => ({
      title: `Make this the current ${nameOf(image)}?`,
      text:
        `The version of ${versionOf(image)} will be listed, ` +
        'and its project’s other images of that name will be hidden. ' +
        'They keep their IDs, and their members get this one.',
      yes: 'Make current',
    }),
    call: async (image, values, signal) => {
      await checkUnchanged(image); // under another name or owner, it would hide other images
      await call('POST', `/v1/images/${image.id}/replace`, { signal }).catch(ifOldHost);
    },
    alsoChanges: () => now.opened.versions.map(({ id }) => id),
  },
  // The host checks the data before it accepts the format.
  format: {
    label: 'Set the format',
    apart: true,
    right: 'modify_image',
    done: 'corrected',
    fits: (image) => isPresent(image) && FORMATS.includes(image.tessera_data_is),
    call: ({ id, tessera_data_is: format }) =>
      call('PUT', `/v1/images/${id}/format`, { body: { disk_format: format }, ms: 600000 }),
  },
  inspect: { label: 'Inspect…', admin: true, fits: hasData, open: storage('inspectImage') },
  verify: { label: 'Verify replicas…', admin: true, fits: hasData, open: storage('verify') },
  replicas: { label: 'Number of replicas…', admin: true, fits: hasData, open: storage('setReplicas') },
  undelete: {
    label: 'Undelete',
    many: 'button',
    right: 'delete_image',
    fits: isDeleted,
    done: 'undeleted',
    question: forSeveral('Undelete', 'Whoever could use them before can use them again.'),
    call: posting((id) => `/v1/deleted-images/${id}/undelete`, 20000),
  },
  purge: { label: 'Purge…', many: 'button', right: 'delete_image', fits: isDeleted, open: deletion('purge') },
  delete: {
    label: 'Delete…',
    many: 'button',
    right: 'delete_image',
    fits: (image) => isPresent(image) && !image.protected,
    open: deletion('remove'),
  },
};

/** The hosts name no rights for deleted images, so those in the own project tell. */
function isAllowed(action, images) {
  const hasRight = () => (images.some(isDeleted) ? may(action.right) : mayAny(action.right, images));
  return (action.reads || !frozen()) && (action.admin ? isAdmin() : hasRight());
}

/** Whether this user can now do that to one of the images at least. */
export function isOffered(action, images) {
  const fitting = images.filter(action.fits);
  return fitting.length > 0 && isAllowed(action, fitting);
}

async function askOrChange(action, selected, then) {
  const images = selected.filter(action.fits);
  const unfit = selected.filter((image) => !action.fits(image));
  const why = `${count(unfit.length, 'image is', 'images are')} left out: this is only for those ${action.needs}.`;
  const holder = holderOf(session);
  const found = action.look && (await action.look(images));
  throwIfStopped({ aborted: holder !== holderOf(session) });
  const question = action.question?.(images, found);
  if (!question) {
    return changeAll(action, images).then(then);
  }
  const preview = images.length > 1 || question.listsOne ? previewOf(images) : nothing;
  const remark = leftOut(unfit, why);
  const text = () => html`${remark}${question.fields?.() ?? html`<p>${question.text}</p>`}${preview}`;
  return askToChange(action, images, { ...question, text }, then);
}

/** `target` is an image, or an array for a selection. then() follows if all has succeeded. */
export const perform = (action, target, then = () => {}) =>
  attempt(() => (action.open ? action.open(target, then) : askOrChange(action, [target].flat(), then)));

/** The entries for a menu: [label, run] of each of these actions that is offered. */
export const entriesFor = (target, which = () => true, then = undefined) =>
  Object.values(ACTIONS)
    .filter((action) => which(action) && isOffered(action, [target].flat()))
    .map((action) => [action.label, () => perform(action, target, then), action]);
