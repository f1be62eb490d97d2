// An upload or import under a name that exists. It either becomes the name's next version, or makes a second match.
import { call } from './api.js';
import { Failure, unlessGone } from './failure.js';
import { lastVersion, openness } from './history.js';
import { hasData, kindOf, readImages, readNamed } from './list.js';
import { isDescribed, unstatedSettings } from './machine.js';
import { may, mayBe } from './rights.js';
import { isAdmin, session } from './session.js';
import { html, labelled, note, nothing, notify, options, update } from './ui.js';
import { furtherDisks, recordOf } from './unpack.js';
import { imageIdsOf } from './upload.js';
import { switchTo } from './versions.js';
import { count } from './words.js';
import { each, optional, pause } from './work.js';

const TYPING = 250; // ms after the last key

const isOwn = (image) => image.owner === session.project?.id;

/** The listed images that the project finds by that name. An administrator's list also has those of all tenants. */
async function readNamesakes(name) {
  const { items } = await readImages(`name=eq:${encodeURIComponent(name)}`);
  return items.filter((image) => isOwn(image) || image.visibility === 'public' || !isAdmin());
}

/** With nothing listed, a name still has the visibility and the members of its last published version. */
async function readHiddenLast(name, listed) {
  const isNeeded = !listed.some((image) => isOwn(image) && hasData(image));
  return isNeeded && lastVersion(await readNamed({ name, owner: session.project?.id }, true));
}

/** An upload that goes on keeps its images, and one that starts over deletes those that have no data. */
const isTakenCareOf = ({ earlier, restarts }, image) =>
  [earlier, !hasData(image) && restarts].some((job) => job && imageIdsOf(job).includes(image.id));

/** Looks the form's name up, unless that is under way or done. */
function lookUp(form) {
  const name = form.name.trim();
  if (form.lookup?.name !== name) {
    const lookup = { name, found: [] };
    const job = form.earlier ?? form.restarts;
    const earlier = job?.replaces && job.fields.name === name && job.fields;
    Object.assign(form, { lookup, replaces: !!earlier, machine: {}, earlierFields: earlier || {} });
    lookup.done = pause(TYPING).then(async () => {
      if (name && form.lookup === lookup) {
        lookup.found = await optional(readNamesakes(name), []);
        lookup.last = await optional(readHiddenLast(name, lookup.found));
        update();
      }
    });
  }
  return form.lookup.found.filter((image) => !isTakenCareOf(form, image));
}

function replaceable(form) {
  const own = lookUp(form).filter(isOwn);
  const versions = own.length ? own : [form.lookup.last].filter(Boolean);
  return versions.find(
    (image) => hasData(image) && kindOf(image) === 'images' && may('modify_image', image) && mayBe(image.visibility),
  );
}

/** The version that the user has chosen to replace, or nothing. */
export const replacedBy = (form) => (form.replaces ? replaceable(form) : undefined);

export const asksForFirmware = (form, stated) =>
  !!replacedBy(form) && unstatedSettings(replacedBy(form), stated).some(({ key }) => key === 'hw_firmware_type');

function secondMatch(form) {
  const found = lookUp(form);
  const empty = found.filter((image) => !hasData(image)).length;
  const which = found.length === 1 ? 'It has' : `${empty} of them ${empty === 1 ? 'has' : 'have'}`;
  return (
    `${count(found.length, 'listed image')} ${found.length === 1 ? 'has' : 'have'} the name “${form.lookup.name}” ` +
    `already. ${empty ? `${which} no data, as after a failed import or during an unfinished upload. ` : ''}` +
    'With a second match, servers and scripts can no longer use that name.'
  );
}

/** A file that the hosts unpack may turn out to be an export, which describes its machine. */
function settingField(form, { label, key, value, usual }, mayBeExport) {
  const choices = [
    ['', mayBeExport ? 'As the OVA says' : 'Choose'],
    [value, `${value}, as before`],
    [usual, `${usual}, Nova’s default`],
  ];
  form.machine[key] ??= form.earlierFields[key] ?? '';
  const select = html`<select name=${key} ?required=${!mayBeExport}
    @change=${(e) => (form.machine[key] = e.target.value)}>${options(choices, form.machine[key])}</select>`;
  return labelled(`The new version’s ${label}`, select);
}

/** `stated` has the properties that the form's other fields give. */
export function namesakeFields(form, stated, mayBeExport) {
  const version = replaceable(form);
  if (!lookUp(form).length && !version) {
    return nothing;
  }
  form.lookup.shown = true;
  const listed = replacedBy(form);
  const tick = (event) => ((form.replaces = event.target.checked), update());
  const offer = html`<label class="tick"><input name="replace" type="checkbox" .checked=${form.replaces}
    @change=${tick} /> ${version?.os_hidden ? 'Publish it as the next version' : 'Replace the listed version'}</label>`;
  if (!listed) {
    return html`${lookUp(form).length ? note(secondMatch(form)) : nothing}${version ? offer : nothing}`;
  }
  const settings = unstatedSettings(listed, stated);
  const explanation =
    'When the data has arrived, this page makes the new image the current version' +
    (listed.os_hidden ? '. It gets the last one’s' : ', and hides the other one. It gets the same') +
    ' visibility and members, but no tags or properties.' +
    (settings.length ? ' A guest may not boot without these settings, which a plain disk does not state.' : '');
  const fields = settings.map((setting) => settingField(form, setting, mayBeExport));
  return html`${note(explanation)}${offer}${fields.length ? html`<div class="row">${fields}</div>` : nothing}`;
}

/** Hiding closes nothing, and the switch may never come. A shared image has no readers before it gets the members. */
const closedVisibility = ({ visibility }) => (openness(visibility) > openness('shared') ? 'shared' : visibility);

/** {fields, replaces} of the job. A new version stays hidden and closed until its switch. */
export async function withReplacement(form, fields) {
  lookUp(form);
  await (form.replaces ? form.lookup.done : Promise.race([form.lookup.done, pause(2000)]));
  if (lookUp(form).length && !form.lookup.shown) {
    notify(secondMatch(form)); // the user was quicker than the warning
  }
  const listed = replacedBy(form);
  const machine = Object.fromEntries(Object.entries(form.machine).filter(([, value]) => value));
  return listed
    ? { fields: { ...machine, ...fields, visibility: closedVisibility(listed), os_hidden: true }, replaces: listed.id }
    : { fields };
}

/** A version has one disk, so a switch leaves the images of the former version's further disks as they are. */
async function warnOfFormerDisks(former, image) {
  const read = ({ fields }) => optional(readNamed({ name: fields.name, owner: former.owner }, false), []);
  const isOfThisBuild = (disk) => recordOf(disk).sha256 && recordOf(disk).sha256 === recordOf(image).sha256;
  const disks = (await each(furtherDisks(former, { allDisks: true }), read)).flat();
  const names = [...new Set(disks.filter((disk) => !isOfThisBuild(disk)).map(({ name }) => name))];
  if (names.length) {
    notify(
      `The previous version of ${former.name} has further disks, which stay listed: ${names.join(', ')}. ` +
        'Replace them too if servers need the disks of one build.',
    );
  }
}

/** Lists the image in the place of the version with that ID, with the visibility which that one has by now. */
export async function replaceWith(image, id) {
  const listed = await call('GET', `/v2/images/${id}`).catch(unlessGone);
  if (!listed) {
    throw new Failure('The version that it was to replace has been deleted meanwhile.');
  }
  const lacking = isDescribed(image) ? [] : unstatedSettings(listed, image);
  if (lacking.length) {
    const settings = lacking.map(({ key, value }) => `${key}=${value}`).join(', ');
    throw new Failure(`It is a plain disk, and lacks settings without which a guest may not boot: ${settings}.`, {
      help: 'Add them with “Edit…”, and then make it the current version.',
    });
  }
  await switchTo(image, { from: id, visibility: listed.visibility });
  await warnOfFormerDisks(listed, image);
}
