// The editor of an image's name, tags, minimums and properties.
//
// The dialog may stay open for hours, while a pipeline changes the image. So it sends only what the user has changed.
import { patch } from './api.js';
import { button, formFor, smallButton, submitButton } from './button.js';
import { hiddenVersionsOf } from './closing.js';
import { open, workIn } from './dialog.js';
import { Failure } from './failure.js';
import { asText, isReserved, propertiesOf } from './fields.js';
import { nameOf, reread, warnOfSecondMatch } from './list.js';
import { novaWarnings } from './nova.js';
import { otherVersions, whichVersion } from './preview.js';
import { afterLook, differenceOf, expecting } from './shown.js';
import { breakable, html, labelled, nothing, notify, problem, say, update } from './ui.js';
import { count } from './words.js';
import { optional } from './work.js';

// ---- texts of several lines -------------------------------------------------------------------

const LINE_BREAK = /\r\n?|\n/g;

/** A browser turns each line break of a field into a line feed. This gives the edited text those of the original again. */
function withBreaksOf(original, edited) {
  const breaks = original.match(LINE_BREAK) ?? ['\n'];
  let n = 0;
  return edited.replace(LINE_BREAK, () => breaks[n++] ?? breaks[0]);
}

/** Enter saves, as in the other fields, unless the text has several lines already. Shift+Enter always begins a new line. */
function saveOnEnter(event) {
  if (event.key === 'Enter' && !event.shiftKey && !event.isComposing && !event.target.value.includes('\n')) {
    event.preventDefault();
    event.target.form.requestSubmit();
  }
}

/** An <input> would drop the line breaks. */
function textField(label, text, onInput) {
  const lines = text.split(LINE_BREAK);
  return html`<textarea aria-label=${label} rows=${Math.min(lines.length, 8)} spellcheck="false" .value=${lines.join('\n')} @input=${onInput} @keydown=${saveOnEnter}></textarea>`;
}

// ---- what the user has changed ----------------------------------------------------------------

const tagsIn = (text) => text.replace(LINE_BREAK, '').split(',').map((tag) => tag.trim()).filter(Boolean);

/** Other clients may put commas or outer spaces into a tag. Such a tag stays as it is while the field still has its words. */
function tagChanges(before, text) {
  const typed = new Set(tagsIn(text));
  const removed = before.filter((tag) => tagsIn(tag).some((word) => !typed.has(word)));
  const kept = new Set(before.filter((tag) => !removed.includes(tag)).flatMap(tagsIn));
  return { removed, added: [...typed].filter((tag) => !kept.has(tag)) };
}

const pointer = (key) => `/${key.replaceAll('~', '~0').replaceAll('/', '~1')}`;

/** The operations for all but the tags. `image` is what the dialog began with, and `present` what the hosts have now. */
function fieldChanges(image, present, form) {
  const before = new Map(propertiesOf(image).map(([key, value]) => [key, asText(value)]));
  const after = new Map(form.rows.filter(({ key }) => key).map(({ key, value }) => [key, value]));
  return [
    ...(form.name !== (image.name ?? '') ? [{ op: 'replace', path: '/name', value: form.name }] : []),
    ...['min_disk', 'min_ram'].filter((key) => Number(form[key]) !== image[key]).map((key) => ({ op: 'replace', path: `/${key}`, value: Number(form[key]) })),
    ...[...before.keys()].filter((key) => !after.has(key) && Object.hasOwn(present, key)).map((key) => ({ op: 'remove', path: pointer(key) })),
    ...[...after].filter(([key, value]) => before.get(key) !== value).map(([key, value]) => ({ op: 'add', path: pointer(key), value })),
  ];
}

/** A patch removes a tag by its place, so these hold only while the tags are as in `present`. */
function tagOperations(image, present, form) {
  const { added, removed } = tagChanges(image.tags, form.tags);
  const removals = present.tags.flatMap((tag, place) => (removed.includes(tag) ? [{ op: 'remove', path: `/tags/${place}` }] : []));
  return [...removals.reverse(), ...added.filter((tag) => !present.tags.includes(tag)).map((value) => ({ op: 'add', path: '/tags/-', value }))];
}

const keyOf = ({ path }) => path.slice(1).replaceAll('~1', '/').replaceAll('~0', '~');

/** Asks before it overwrites what somebody else has written. `form.shown` is what the user has been told. */
function refuseOverwriting(form, present, keys, operations) {
  const wanted = Object.fromEntries(operations.map((operation) => [keyOf(operation), operation.value]));
  const difference = differenceOf(form.shown, present, keys, wanted);
  if (difference) {
    const { key } = difference;
    form.shown = { ...form.shown, [key]: present[key] };
    const message = `Somebody else has changed ${key} to “${asText(present[key]).slice(0, 200)}” meanwhile, so nothing was saved.`;
    throw Object.assign(difference, { message: key === 'os_hidden' ? difference.message : message, help: 'Press Save again to save your changes all the same.' });
  }
}

/** Sends all changes as one patch. Returns the new record, or nothing if there is nothing to send. */
function send(image, present, form, signal) {
  const [fields, tags] = [fieldChanges(image, present, form), tagOperations(image, present, form)];
  const written = fields.map(keyOf).filter((key) => Object.hasOwn(present, key));
  // Renaming the listed version takes the name from its users.
  const keys = ['owner', ...(written.includes('name') ? ['os_hidden'] : []), ...written];
  if (!fields.length && !tags.length) {
    return null;
  }
  refuseOverwriting(form, present, keys, fields);
  const headers = expecting(present, tags.some(({ op }) => op === 'remove') ? ['tags', ...keys] : keys);
  return patch(image.id, [...fields, ...tags], signal, headers);
}

/** A rename leaves the other versions alone, and closing the new name will not reach them. */
const leftBehind = (image, some) =>
  `The name “${image.name}” keeps ${some}. If you later close the renamed image, that closes no version of this name.`;

async function tellOfVersionsLeft(before) {
  const { length } = await optional(hiddenVersionsOf([before]), []);
  if (length) {
    notify(`${leftBehind(before, count(length, 'hidden version'))} Look under “Hidden”.`);
  }
}

/** Returns whether it has sent anything. After a failure it can be called again. */
async function save(image, form, signal) {
  const keys = form.rows.map(({ key }) => key);
  const twice = keys.find((key, n) => key && keys.indexOf(key) < n);
  if (twice) {
    throw new Failure(`Two properties are called ${twice}.`, { help: 'Change or remove one of them.' });
  }
  const reserved = keys.find(isReserved);
  if (reserved) {
    const help = 'Give the property another name. The image’s menu changes its owner and its visibility.';
    throw new Failure(`“${reserved}” is a field of every image, so no property can have that name.`, { help });
  }
  if (form.name !== (image.name ?? '') && form.name && !form.name.trim()) {
    throw new Failure('The name has only spaces.');
  }
  const saved = await afterLook(image, (present) => send(image, present, form, signal));
  if (saved && saved.name !== form.shown.name) {
    await Promise.all([warnOfSecondMatch(saved), tellOfVersionsLeft(form.shown)]);
  }
  return !!saved;
}

// ---- the dialog -------------------------------------------------------------------------------

/** `key` and `value` are what is saved. The others are what the field shows, and the value at the beginning. */
const rowOf = (key, value) => ({ key, value, typedKey: key, original: value });

function propertyRow(form, row, n) {
  const setKey = (event) => (Object.assign(row, { typedKey: event.target.value, key: event.target.value.trim() }), update());
  const setValue = (event) => ((row.value = withBreaksOf(row.original, event.target.value)), update());
  return html`<div class="fld marked">
    <input aria-label="Property" ?required=${row.value} .value=${row.typedKey} @input=${setKey} />${textField(`Value of ${row.key}`, row.value, setValue)}
    ${smallButton('Remove', () => (form.rows.splice(n, 1), update()), `Remove ${row.key}`)}</div>`;
}

function nameField(original, form) {
  const setName = (event) => ((form.name = withBreaksOf(original, event.target.value)), update());
  return original.match(LINE_BREAK) ? textField('Name', form.name, setName) : html`<input pattern=".{0,255}" title="Up to 255 characters" .value=${form.name} @input=${setName} />`;
}

export function edit(image) {
  const form = { shown: image, name: image.name ?? '', min_disk: image.min_disk, min_ram: image.min_ram, tags: image.tags.join(', '), rows: propertiesOf(image).map(([key, value]) => rowOf(key, asText(value))), error: null };
  const warnings = novaWarnings();
  const staying = otherVersions(image, (some) => leftBehind(image, some), (version) => version.os_hidden);
  const minimum = (label, key) => labelled(label, html`<input type="number" min="0" max="2147483647" placeholder="None" .value=${form[key] || ''} @input=${(e) => (form[key] = e.target.value)} />`);
  open((close) => {
    const submit = async () => {
      const work = async (signal) => (await save(image, form, signal).finally(() => reread([image.id]))) && say('Saved');
      if (await workIn(form, work)) {
        close();
      }
    };
    return formFor(submit, html`<header><h1>Edit ${breakable(nameOf(image))}</h1></header>
      <div class="in">
        ${problem(form.error)}${whichVersion(form.shown)}
        ${labelled('Name', nameField(image.name ?? '', form))}
        ${form.name === image.name || image.os_hidden ? nothing : staying()}
        ${labelled('Tags', html`<input .value=${form.tags} @input=${(e) => (form.tags = e.target.value)} />`, 'Separated by commas')}
        <div class="row">${minimum('Minimum disk, GiB', 'min_disk')}${minimum('Minimum RAM, MiB', 'min_ram')}</div>
        <div class="lab">Properties<span class="sp"></span>${smallButton('Add', () => (form.rows.push(rowOf('', '')), update()))}</div>
        ${form.rows.map((row, n) => propertyRow(form, row, n))}
        ${warnings(form.rows.map(({ key, value }) => [key, value]))}
      </div>
      <footer><span class="sp"></span>${button('Cancel', close)}${submitButton('Save')}</footer>`);
  }, { form });
}
