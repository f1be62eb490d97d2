// The editor of an image's name, tags, minimums and properties.
//
// The dialog may stay open for hours, while a pipeline changes the image. So it sends only what the user has changed.
import { call, patch } from './api.js';
import { button, formFor, smallButton, submitButton } from './button.js';
import { ifStopped, open, workIn } from './dialog.js';
import { Failure } from './failure.js';
import { asText, isReserved, propertiesOf } from './fields.js';
import { nameOf, reread } from './list.js';
import { novaWarnings } from './nova.js';
import { breakable, html, labelled, problem, say, update } from './ui.js';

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

/** A patch can remove a tag only by its place, which others may shift. But browsers take the tags . and .. in a URL for folders. */
async function removeTag(id, tag, signal) {
  if (!['.', '..'].includes(tag)) {
    await call('DELETE', `/v2/images/${id}/tags/${encodeURIComponent(tag)}`, { signal }).catch(async (error) => {
      // The tag may be gone already, which is as wanted. If it is the image that is gone, this throws.
      await (error.status === 404 ? call('GET', `/v2/images/${id}`) : Promise.reject(error));
    });
    return;
  }
  const place = (await call('GET', `/v2/images/${id}`)).tags.indexOf(tag);
  if (place >= 0) {
    await patch(id, [{ op: 'remove', path: `/tags/${place}` }], signal);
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
  const present = await call('GET', `/v2/images/${image.id}`);
  const { added, removed } = tagChanges(image.tags, form.tags);
  const operations = [...fieldChanges(image, present, form), ...added.map((value) => ({ op: 'add', path: '/tags/-', value }))];
  const send = () => patch(image.id, operations, signal);
  // The patch goes first, so that a refusal changes nothing. But at the limit of tags, a new one needs the place of an old one.
  const lacksRoom = operations.length && (await send().then(() => false, (error) => (error.status === 413 && added.length && removed.length) || Promise.reject(error)));
  const stopped = ifStopped(`Stopped: the changes of ${nameOf(image)} may be saved only in part. Look at its tags.`);
  for (const tag of removed) {
    await removeTag(image.id, tag, signal).catch(stopped);
  }
  if (lacksRoom) {
    await send().catch(stopped);
  }
  return operations.length + removed.length > 0;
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
  const setName = (event) => (form.name = withBreaksOf(original, event.target.value));
  return original.match(LINE_BREAK) ? textField('Name', form.name, setName) : html`<input pattern=".{0,255}" title="Up to 255 characters" .value=${form.name} @input=${setName} />`;
}

export function edit(image) {
  const form = { name: image.name ?? '', min_disk: image.min_disk, min_ram: image.min_ram, tags: image.tags.join(', '), rows: propertiesOf(image).map(([key, value]) => rowOf(key, asText(value))), error: null };
  const warnings = novaWarnings();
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
        ${problem(form.error)}
        ${labelled('Name', nameField(image.name ?? '', form))}
        ${labelled('Tags', html`<input .value=${form.tags} @input=${(e) => (form.tags = e.target.value)} />`, 'Separated by commas')}
        <div class="row">${minimum('Minimum disk, GiB', 'min_disk')}${minimum('Minimum RAM, MiB', 'min_ram')}</div>
        <div class="lab">Properties<span class="sp"></span>${smallButton('Add', () => (form.rows.push(rowOf('', '')), update()))}</div>
        ${form.rows.map((row, n) => propertyRow(form, row, n))}
        ${warnings(form.rows.map(({ key, value }) => [key, value]))}
      </div>
      <footer><span class="sp"></span>${button('Cancel', close)}${submitButton('Save')}</footer>`);
  }, { form });
}
