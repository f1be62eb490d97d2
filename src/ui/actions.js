// What can be done to images. This one table serves the menu of a row, the panel and the selection.
//
// An action has these members:
// - label, and `many` if a selection can take it too;
// - right: its name in a policy file, or `admin` for administrators; `reads` if it works without a quorum;
// - fits(image): whether the image's state allows it, and `needs` says that in words;
// - either open(image, or the selection, then) for a dialog of its own,
// - or call(image, values, options of its request), `done` for the report, and question(images). One image may need
//   no question. If the question depends on other images, look(images) reads them, and is its second argument.
//   The options carry the condition that the image is as the question has shown it, or in the keys of `shows`.
//   sets(values) has the fields that the call sets, and follows(image, values, signal) is what comes after it.
// The panel has a button for those with `button`. It shows those with `apart` beside the facts that they change.
import { call, frozen, setField } from './api.js';
import { askToChange, itOrThem, leftOut, what } from './batch.js';
import { hiddenVersionsOf, narrowVersions, readAllMembers } from './closing.js';
import { attempt } from './dialog.js';
import { projectName } from './directory.js';
import { FORMATS, ambiguousNames } from './fields.js';
import { versionMark, publishedAt } from './history.js';
import { conditionOf, hasData, isDeleted, kindOf, nameOf, now, ownerOf, readNamed, warnOfSecondMatch } from './list.js';
import { otherVersions, previewOf, remarkOn } from './preview.js';
import { may, mayAny, mayBe } from './rights.js';
import { isAdmin, session } from './session.js';
import { KNOWN_BY } from './shown.js';
import { html, note, notify } from './ui.js';
import { count } from './words.js';
import { each, optional } from './work.js';

const fromModule =
  (load, name) =>
  async (...args) =>
    (await load())[name](...args);
const deletion = (name) => fromModule(() => import('./deletion.js'), name);
const sharing = (name) => fromModule(() => import('./share.js'), name);
const storage = (name) => fromModule(() => import('./storage.js'), name);
const versions = (name) => fromModule(() => import('./versions.js'), name);

const isActive = (image) => image.status === 'active';
const isPresent = (image) => !isDeleted(image);
const setting = (key, value) => ({
  sets: () => ({ [key]: value }),
  call: (image, values, options) => setField(image.id, key, value, options),
});
const posting = (pathOf) => (image, values, options) => call('POST', pathOf(image.id), options);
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
    text: `${nameOf(image)} of project ${ownerOf(image)} ${outcome(image.os_hidden ? 'list “Hidden”' : 'list')}`,
    yes,
  }),
  shows: KNOWN_BY,
  call: ({ id }, values, options) =>
    call('PUT', `/v2/images/${id}/members/${session.project.id}`, { ...options, body: { status } }),
  done: `${yes.toLowerCase().replace(/e$/, '')}ed`,
});

export const audiences = {
  private: 'Private: this project alone',
  shared: 'Shared: projects that you choose',
  community: 'Community: everybody who asks for it',
  public: 'Public: in everybody’s list',
};

const MEMBERS_READ = 200; // images of a selection, above which the question does not name their former members

/** `former` has the projects that “Shared” would give an image back, unless that is unknown. */
async function readAudience(images) {
  const hidden = (await hiddenVersionsOf(images)).filter((image) => image.visibility !== 'private');
  const unshared = images.filter((image) => image.visibility !== 'shared');
  const members = unshared.length <= MEMBERS_READ && (await optional(each(unshared, readAllMembers)));
  return { hidden, former: members && [...new Set(members.flat())].sort() };
}

/** If the images differ, nothing is chosen at first. Otherwise a stray Enter would give all the visibility of one. */
function visibilityQuestion(images, { hidden, former }) {
  const returning = former ? former.map(projectName).join(', ') : 'if there are any';
  const choice = ([value, words]) =>
    html`<p><label><input type="radio" name="wanted" value=${value} required
      ?checked=${images.every((i) => i.visibility === value)} />
      ${words}${value === 'shared' && returning ? `, and former members (${returning})` : ''}</label></p>`;
  const closes = 'A narrower choice also closes these hidden versions, and a wider one does not open them.';
  const others = remarkOn(hidden, closes, 'Hidden versions');
  const isOpen = (version) => version.visibility !== 'private';
  const stay = images[0].os_hidden && only(images, (some) => `This does not close ${some} of the name.`, isOpen);
  const choices = () => Object.entries(audiences).filter(([value]) => mayBe(value, images));
  const fields = () => choices().map(choice);
  return { title: `Who may use ${what(images)}?`, fields, yes: 'Change', beneath: stay || (() => others) };
}

/** For a change of one version alone: the view of the others that it leaves as they are. */
const only = (images, sentence, fits) => images.length === 1 && otherVersions(images[0], sentence, fits);

/** The hosts bring a version back hidden and narrowed if its name has gone on without it. */
async function undelete({ id, os_hidden: wasHidden, visibility }, values, options) {
  const image = await call('POST', `/v1/deleted-images/${id}/undelete`, { ...options, ms: 20000 });
  if (image.os_hidden && (!wasHidden || image.visibility !== visibility)) {
    notify(`${nameOf(image)} is back among the hidden images and ${image.visibility}, because it has a later version.`);
  }
  await warnOfSecondMatch(image);
}

const isPublished = (image) => isPresent(image) && hasData(image) && !!publishedAt(image);

/** Only the panel knows the other versions. */
const mayHaveEarlier = ({ id }) =>
  now.opened.id !== id || now.opened.versions.some((v) => versionMark(v) === 'earlier');

const hasListedRival = ({ id }) => now.opened.id === id && now.opened.versions.some((v) => v.id !== id && !v.os_hidden);

/** The names that would fit several listed images of one owner. Nova's snapshots and backups may well share theirs. */
async function namesInConflict(hidden) {
  const images = hidden.filter((image) => image.name && kindOf(image) === 'images');
  const name = images.length === 1 ? images[0].name : undefined;
  const owners = [...new Set(images.map((image) => image.owner))];
  const lists = await each(owners, (owner) => readNamed({ owner, name }, false));
  return ambiguousNames(images, lists.flat());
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
  accept: { ...answering('Accept', 'accepted', (list) => `will be in your ${list}, for VMs to use.`), button: true },
  decline: answering('Decline', 'rejected', (list) => `will not be in your ${list}. It stays under “Declined”.`),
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
    fits: (image) => isActive(image) && image.size > 0 && now.copies && may('add_image') && may('upload_image'),
    open: fromModule(() => import('./copy.js'), 'copyImage'),
  },
  visibility: {
    label: 'Visibility…',
    many: 'button',
    right: 'modify_image',
    fits: isPresent,
    look: readAudience,
    question: visibilityQuestion,
    done: 'changed',
    sets: ({ wanted }) => ({ visibility: wanted }),
    call: (image, { wanted }, options) => setField(image.id, 'visibility', wanted, options),
    // A selection may have thousands of images without any versions.
    follows: (image, { wanted, found, alone }, signal) =>
      (alone || found.hidden.some(({ name }) => name === image.name)) && narrowVersions(image, wanted, signal),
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
      beneath: only(images, (some) => `The name keeps ${some} active, as a rollback needs.`, isActive),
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
    ...setting('protected', true),
  },
  unprotect: {
    label: 'Remove protection',
    many: true,
    right: 'modify_image',
    needs: 'that are protected',
    done: 'unprotected',
    fits: (image) => isPresent(image) && image.protected,
    question: forSeveral('Unprotect', 'They can then be deleted.'),
    ...setting('protected', false),
  },
  hide: {
    label: 'Hide',
    many: true,
    right: 'modify_image',
    needs: 'that are listed',
    done: 'hidden',
    fits: (image) => isPresent(image) && !image.os_hidden,
    question: forSeveral('Hide', 'Lists leave them out, for all projects. They can still be used by their IDs.'),
    ...setting('os_hidden', true),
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
    ...setting('os_hidden', false),
  },
  replace: {
    label: 'Make current version…',
    right: 'modify_image',
    fits: (image) =>
      isActive(image) && !!image.name && kindOf(image) === 'images' && (image.os_hidden || hasListedRival(image)),
    open: versions('makeCurrent'),
  },
  rollback: {
    label: 'Roll back…',
    button: true,
    right: 'modify_image',
    fits: (image) => isPublished(image) && !(image.os_hidden && versionMark(image)) && mayHaveEarlier(image),
    open: versions('rollBack'),
  },
  // The same for a bad build that a later one has replaced. “Roll back” would read as going back to it.
  withdraw: {
    label: 'Withdraw…',
    right: 'modify_image',
    fits: (image) => isPublished(image) && versionMark(image) === 'earlier',
    open: versions('rollBack'),
  },
  // The host checks the data before it accepts the format.
  format: {
    label: 'Set the format',
    apart: true,
    right: 'modify_image',
    done: 'corrected',
    fits: (image) => isPresent(image) && FORMATS.includes(image.tessera_data_is),
    call: ({ id, tessera_data_is: format }, values, options) =>
      call('PUT', `/v1/images/${id}/format`, { ...options, body: { disk_format: format }, ms: 600000 }),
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
    question: forSeveral('Undelete', 'They can be used again. One comes back hidden if its name has a later version.'),
    call: undelete,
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

function askOrChange(action, selected, then) {
  const unfit = selected.filter((image) => !action.fits(image));
  const why = `${count(unfit.length, 'image is', 'images are')} left out: this is only for those ${action.needs}.`;
  const remark = leftOut(unfit, why);
  const question = (images, found, again) => {
    // What is left of a selection may be one image, which needed no question before it changed.
    const plain = again && { title: `${action.label}: ${what(images)}?`, yes: action.label };
    const words = action.question?.(images, found) || plain;
    const preview = words && previewOf(images);
    const fields = () => words.fields?.() ?? html`<p>${words.text}</p>`;
    const text = () => html`${remark}${fields()}${preview}${words.beneath ? words.beneath() : ''}`;
    return words && { ...words, text };
  };
  return askToChange({ ...action, question }, selected.filter(action.fits), then);
}

/** `target` is an image, or an array for a selection. then() follows if all has succeeded. */
export const perform = (action, target, then = () => {}) =>
  attempt(() => (action.open ? action.open(target, then) : askOrChange(action, [target].flat(), then)));

/** The entries for a menu: [label, run] of each of these actions that is offered. */
export const entriesFor = (target, which = () => true, then = undefined) =>
  Object.values(ACTIONS)
    .filter((action) => which(action) && isOffered(action, [target].flat()))
    .map((action) => [action.label, () => perform(action, target, then), action]);
