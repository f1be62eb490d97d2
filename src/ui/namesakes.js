// An upload or import under a name that is listed already. It either replaces that version, or makes a second match.
import { call } from './api.js';
import { Failure, unlessGone } from './failure.js';
import { openness } from './history.js';
import { hasData, kindOf, readImages } from './list.js';
import { isDescribed, unstatedSettings } from './machine.js';
import { may, mayBe } from './rights.js';
import { isAdmin, session } from './session.js';
import { html, labelled, note, nothing, notify, options, update } from './ui.js';
import { switchTo } from './versions.js';
import { count } from './words.js';
import { optional, pause } from './work.js';

const TYPING = 250; // ms after the last key

const isOwn = (image) => image.owner === session.project?.id;

/** The listed images that the project finds by that name. An administrator's list also has those of all tenants. */
async function readNamesakes(name) {
  const { items } = await readImages(`name=eq:${encodeURIComponent(name)}`);
  return items.filter((image) => isOwn(image) || image.visibility === 'public' || !isAdmin());
}

/** Looks the form's name up, unless that is under way or done. The image of an upload that goes on does not count. */
function lookUp(form) {
  const name = form.name.trim();
  if (form.lookup?.name !== name) {
    const lookup = { name, found: [] };
    const earlier = form.earlier?.replaces && form.earlier.fields.name === name && form.earlier.fields;
    Object.assign(form, { lookup, replaces: !!earlier, machine: {}, earlierFields: earlier || {} });
    lookup.done = pause(TYPING).then(async () => {
      lookup.found = name && form.lookup === lookup ? await optional(readNamesakes(name), []) : [];
      update();
    });
  }
  return form.lookup.found.filter(({ id }) => id !== form.earlier?.image);
}

function replaceable(form) {
  const own = lookUp(form).filter((image) => isOwn(image) && hasData(image) && kindOf(image) === 'images');
  return own.find((image) => may('modify_image', image) && mayBe(image.visibility));
}

/** The version that the user has chosen to replace, or nothing. */
export const replacedBy = (form) => (form.replaces ? replaceable(form) : undefined);

const secondMatch = (form) =>
  `${count(lookUp(form).length, 'listed image')} ${lookUp(form).length === 1 ? 'has' : 'have'} the name ` +
  `“${form.lookup.name}” already. With a second match, servers and scripts can no longer use that name.`;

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
  if (!lookUp(form).length) {
    return nothing;
  }
  form.lookup.shown = true;
  const listed = replacedBy(form);
  const tick = (event) => ((form.replaces = event.target.checked), update());
  const offer = html`<label class="tick"><input name="replace" type="checkbox" .checked=${form.replaces}
    @change=${tick} /> Replace the listed version</label>`;
  if (!listed) {
    return html`${note(secondMatch(form))}${replaceable(form) ? offer : nothing}`;
  }
  const settings = unstatedSettings(listed, stated);
  const explanation =
    'When the data has arrived, this page makes the new image the current version, and hides the other one. ' +
    'It gets the same visibility and members, but no tags or properties.' +
    (settings.length ? ' A guest may not boot without these settings, which a plain disk does not state.' : '');
  const fields = settings.map((setting) => settingField(form, setting, mayBeExport));
  return html`${note(explanation)}${offer}${fields.length ? html`<div class="row">${fields}</div>` : nothing}`;
}

/** Hiding closes nothing, and the switch may never come. A shared image has no readers before it gets the members. */
const closedVisibility = ({ visibility }) => (openness(visibility) > openness('shared') ? 'shared' : visibility);

/** {fields, replaces} of the job. A new version stays hidden and closed until its switch. */
export async function withReplacement(form, fields) {
  lookUp(form);
  await Promise.race([form.lookup.done, pause(2000)]);
  if (lookUp(form).length && !form.lookup.shown) {
    notify(secondMatch(form)); // the user was quicker than the warning
  }
  const listed = replacedBy(form);
  const machine = Object.fromEntries(Object.entries(form.machine).filter(([, value]) => value));
  return listed
    ? { fields: { ...machine, ...fields, visibility: closedVisibility(listed), os_hidden: true }, replaces: listed.id }
    : { fields };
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
}
