// The questions before images are deleted or purged.
import { call } from './api.js';
import { askToChange, itOrThem, leftOut, what } from './batch.js';
import { show } from './dialog.js';
import { Failure } from './failure.js';
import { forget, hasData, isDeleted, isShelved, isVolumeSnapshot, now, readDelay } from './list.js';
import { linkTo, place, replacePlace } from './place.js';
import { otherVersions, previewOf } from './preview.js';
import { filter } from './search.js';
import { isAdmin } from './session.js';
import { html, note, nothing, update } from './ui.js';
import { bytes, count, span } from './words.js';
import { optional } from './work.js';

/** Returns a view of how much space becomes free. Only administrators learn that, and the question does not wait. */
function freedSpace(images, afterPurge) {
  if (!isAdmin()) {
    const shares = now.sharesBlocks && images.some((i) => i.instance_uuid);
    const text = 'Snapshots of one server share their blocks, so only those that no other snapshot uses become free.';
    return () => (shares ? html`<p>${text}</p>` : nothing);
  }
  let text = 'Counting the disk space that this frees…';
  const body = { images: images.map((i) => i.id) };
  optional(call('POST', '/v1/space/preview', { body, quiet: true, ms: 8000 })).then((reply) => {
    const freed = reply?.freed_bytes ?? null;
    const when = afterPurge && freed ? ', but only after a purge' : '';
    text =
      freed === null
        ? 'How much disk space this frees is unknown.'
        : `This frees about ${bytes(freed)} for each replica${when}.`;
    update();
  });
  return () => html`<p role="status">${text}</p>`;
}

function novaNotAsked(images) {
  const one = images.length === 1;
  const words = one ? `servers ${images[0].id}` : `list --unused${isDeleted(images[0]) ? ' --deleted' : ''}`;
  return html`<p>Nova was not asked whether servers use ${one ? 'it' : 'them'}.
    ${isAdmin() ? 'Find' : 'An administrator can find'} that out with <code>tessera image ${words}</code>.</p>`;
}

function serverWarning(image) {
  if (isShelved(image)) {
    const only = 'This is probably the only disk of a shelved server, which cannot be unshelved without it.';
    return note(`${only} Nova deletes it when the server is unshelved or deleted.`, 'er');
  }
  const what = 'This is the snapshot of a server on volumes, and not a template.';
  return isVolumeSnapshot(image)
    ? note(`${what} Its data stays in Cinder, as snapshots of those volumes.`, 'er')
    : nothing;
}

const snapshotsLeftOut = (n) => count(n, 'snapshot is left out, because it', 'snapshots are left out, because each');

/** What the deletion of a selection leaves out, and how it says so. Whoever chooses the kind Images means templates. */
const SPARED = [
  { fits: (i) => i.protected, why: (n) => `${count(n, 'protected image is', 'protected images are')} not deleted.` },
  {
    fits: isShelved,
    why: (n) =>
      `${snapshotsLeftOut(n)} is the only disk of a shelved server. ` +
      'If that server is gone, use the menu of the snapshot’s row.',
  },
  {
    fits: (i) => filter.kind === 'images' && isVolumeSnapshot(i),
    why: (n) =>
      `${snapshotsLeftOut(n)} belongs to a server on volumes, and is not a template. ` +
      'To delete such a snapshot, select it under All.',
  },
];

/** Opens the question(images, remark) of an action. Of a selection, it leaves out what is spared. */
const sparing = (action, question) => (target, then) => {
  if (!Array.isArray(target)) {
    return askToChange({ ...action, question: (images) => question(images, serverWarning(images[0])) }, [target], then);
  }
  const ruleFor = (image) => SPARED.find((rule) => rule.fits(image));
  const images = target.filter((i) => !ruleFor(i));
  const remark = SPARED.map((rule) => {
    const spared = target.filter((i) => ruleFor(i) === rule);
    return leftOut(spared, rule.why(spared.length));
  });
  const fits = (image) => action.fits(image) && !ruleFor(image);
  const spares = { ...action, fits, question: (some) => question(some, remark) };
  return images.length ? askToChange(spares, images, then) : show('Nothing to delete', () => remark);
};

function afterDeletion(gone) {
  if (gone.some((image) => image.id === place.rest)) {
    replacePlace(linkTo('images'));
  }
  forget(gone.filter((image) => isDeleted(image) === (now.which === 'deleted')).map((image) => image.id));
}

const DELETE = {
  done: 'deleted',
  after: afterDeletion,
  fits: (image) => !image.protected,
  call: (image, values, options) => call('DELETE', `/v2/images/${image.id}`, options),
};

const PURGE = {
  done: 'purged',
  after: afterDeletion,
  fits: isDeleted,
  call: (image, values, options) => call('DELETE', `/v1/deleted-images/${image.id}`, options),
};

/** The question has promised that the images can be undeleted for so long. */
async function checkDelay(promised) {
  await readDelay();
  if (now.deleteDelay < promised) {
    const help = 'Cancel, and decide again.';
    throw new Failure(`Deleted images are no longer kept for ${span(promised)}, so nothing was deleted.`, { help });
  }
}

/** Only images that have their data are kept. */
function fateOf(images, kept, delay) {
  const it = itOrThem(images);
  if (!kept.length) {
    return `The data is lost on all hosts, and no new VM can start from ${it}.`;
  }
  const empty = images.length - kept.length;
  const which = empty ? `the ${count(kept.length, 'image')} with data` : it;
  const rest = empty ? ` ${count(empty, 'image without data is', 'images without data are')} removed at once.` : '';
  return `You can undelete ${which} for ${span(delay)}. Until then, no new VM can start from ${it}.${rest}`;
}

/** Deleting the listed version lists no other one. */
function versionsThatStay([image, ...others]) {
  const unlisted = image.os_hidden ? '' : ' No hidden one takes its place. To go back, use “Roll back…” instead.';
  return others.length ? () => nothing : otherVersions(image, (some) => `The name keeps ${some}.${unlisted}`);
}

export const remove = sparing(DELETE, (images, remark) => {
  const delay = now.deleteDelay;
  const kept = delay > 0 ? images.filter(hasData) : [];
  const [freed, preview, stay] = [freedSpace(images, kept.length > 0), previewOf(images), versionsThatStay(images)];
  const vms = images.some(isShelved) ? '' : 'VMs keep running, but cannot be rebuilt or rescued from a deleted image.';
  const text = () =>
    html`${remark}<p>${fateOf(images, kept, delay)} ${vms}</p>${novaNotAsked(images)}${freed()}${preview}${stay()}`;
  const first = () => kept.length && checkDelay(delay);
  return { title: `Delete ${what(images)}?`, text, yes: 'Delete', bad: true, first };
});

export const purge = sparing(PURGE, (images, remark) => {
  const [freed, preview] = [freedSpace(images, false), previewOf(images)];
  const text = () => html`${remark}<p>The data is lost on all hosts, and can no longer be undeleted.</p>
    ${novaNotAsked(images)}${freed()}${preview}`;
  return { title: `Purge ${what(images)}?`, text, yes: 'Purge', bad: true };
});
