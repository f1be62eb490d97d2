// The forms with which a file is uploaded, or a URL is imported.
import { call, lastTask, lost, patch } from './api.js';
import { correctImport, importOf, startImport, startUpload, unfinishedWith } from './begin.js';
import { checksumFor, fileNameOf } from './checksum.js';
import { ask } from './dialog.js';
import { Failure, inPageWords } from './failure.js';
import { FORMATS } from './fields.js';
import { inspect } from './file.js';
import { nameOf, readQuota } from './list.js';
import { asksForFirmware, namesakeFields, replacedBy, withReplacement } from './namesakes.js';
import { mayBe } from './rights.js';
import { health } from './status.js';
import { html, labelled, note, nothing, options, problem, say, update } from './ui.js';
import { ONE_DISK, asOva, isDescriptor, recordOf } from './unpack.js';
import { bytes } from './words.js';
import { optional, pause, throwIfStopped } from './work.js';

const PACKED = /\.(tar\.)?(gz|xz|bz2|zst)$|\.(tar|tgz|txz|zip|ova|ovf)$/i;
const plainName = (file) =>
  file
    .replace(/^.*\//, '')
    .replace(PACKED, '')
    .replace(/\.(qcow2|img|raw|vmdk|vhdx?|vdi|iso)$/i, '');

// ---- what may be stored -----------------------------------------------------------------------

/** What the project may still store, or null: no limit. */
async function roomLeft() {
  const { limits, usage } = await readQuota();
  return limits.image_size_total >= 0
    ? Math.max(0, limits.image_size_total * 2 ** 20 - (usage?.size_bytes ?? 0))
    : null;
}

/** The formats that new images may have, which the setting disk_formats can narrow. */
let offered = FORMATS;

/** The hosts check the format in any case, so the menu stays as it is if they do not answer. */
async function readOffered() {
  const formats = (await optional(call('GET', '/v2/schemas/image')))?.properties?.disk_format?.enum;
  offered = formats ? FORMATS.filter((f) => formats.includes(f)) : offered;
  update();
}

/** An image needs a format before the hosts have detected the right one. */
const formatOf = (form) => form.format || (offered.includes('raw') ? 'raw' : (offered[0] ?? 'raw'));

// ---- the form ---------------------------------------------------------------------------------

/** Each dialog begins with these, so that nothing is left of the one before. Without a format, the hosts detect it. */
const blank = () => ({
  name: '',
  format: '',
  visibility: 'private',
  firmware: '',
  system: '',
  disks: 'all',
  disk: '',
  error: null,
});

const select = (form, key, pairs) =>
  html`<select name=${key}
    @change=${(e) => ((form[key] = e.target.value), update())}>${options(pairs, form[key])}</select>`;

const DETECT = ['', 'Detect automatically'];
const choices = (formats) => formats.map((f) => [f, f]);
const VISIBILITIES = [
  ['private', 'Private: this project'],
  ['shared', 'Shared: projects that you choose'],
  ['community', 'Community: all, if they ask'],
  ['public', 'Public: all projects'],
];
/** By the values of os_distro; `linux` is only an os_type. */
const SYSTEMS = {
  debian: 'Debian',
  fedora: 'Fedora',
  rhel: 'Red Hat Enterprise Linux',
  rocky: 'Rocky Linux',
  ubuntu: 'Ubuntu',
  linux: 'Other Linux',
  windows: 'Windows',
};

export function nameField(form) {
  const typed = (event) => (Object.assign(form, { name: event.target.value, named: true }), update());
  return labelled(
    'Name',
    html`<input name="name" required pattern="(?=.*\\S).{0,255}"
    title="Up to 255 characters, and not only spaces" .value=${form.name} @input=${typed} />`,
  );
}

export const visibilityField = (form) =>
  labelled(
    'Visibility',
    select(
      form,
      'visibility',
      VISIBILITIES.filter(([v]) => mayBe(v) || v === form.visibility),
    ),
  );

function common(form, formats) {
  const unset = ['', form.unpack ? 'As the OVA says, if any' : 'Not specified'];
  const mayBeExport = form.unpack && !ONE_DISK.test(form.file?.name ?? fileNameOf(form.address));
  const firmware = labelled('Firmware', select(form, 'firmware', [unset, ['bios', 'BIOS'], ['uefi', 'UEFI']]));
  return html`${nameField(form)}${form.retries ? nothing : namesakeFields(form, guestOf(form), mayBeExport)}
    <div class="row">
      ${labelled('Format', select(form, 'format', formats), form.hint?.(form))}
      ${replacedBy(form) ? nothing : visibilityField(form)}
    </div>
    <div class="row">
      ${asksForFirmware(form, guestOf(form)) ? nothing : firmware}
      ${labelled('Operating system', select(form, 'system', [unset, ...Object.entries(SYSTEMS)]))}
    </div>`;
}

const DISKS = [
  ['all', 'One image for each disk'],
  ['boot', 'Only the disk that boots'],
  ['named', 'Only the disk that I name'],
];
const diskField = (form) =>
  labelled(
    'Disk',
    html`<input name="disk" required pattern=".*\\S.*" .value=${form.disk}
    @input=${(e) => (form.disk = e.target.value)} />`,
    'Its file name or its number; 1 boots',
  );

/** `also` is what else a click sets in the form. */
function unpackField(form, also) {
  const tick = (event) => (Object.assign(form, { unpack: event.target.checked }, also), update());
  return html`<label class="tick"><input name="unpack" type="checkbox" .checked=${form.unpack} @change=${tick} />
    Unpack a compressed file or an archive</label>`;
}

function diskChoice(form) {
  const offers = replacedBy(form) ? [['all', 'Ask me, because a version has one disk'], ...DISKS.slice(1)] : DISKS;
  const choice = labelled('If there are several disks', select(form, 'disks', offers));
  return form.unpack
    ? html`<div class="row">${choice}${form.disks === 'named' ? diskField(form) : nothing}</div>`
    : nothing;
}

const unpackingOf = (form) =>
  form.unpack ? { disk: form.disks === 'named' ? form.disk.trim() : '1', allDisks: form.disks === 'all' } : {};

/** The properties that the user has chosen. They win over those of an OVA. */
const guestOf = ({ firmware, system }) => ({
  ...(firmware && { hw_firmware_type: firmware }),
  ...(system && { os_type: system === 'windows' ? 'windows' : 'linux' }),
  ...(system && system !== 'linux' && { os_distro: system }),
});

const fieldsOf = (form) => ({
  name: form.name.trim(),
  disk_format: formatOf(form),
  container_format: 'bare',
  visibility: form.visibility,
  ...guestOf(form),
});

const wantedOf = async (form) => ({ ...(await withReplacement(form, fieldsOf(form))), ...unpackingOf(form) });

/** What the form had that has given an image these fields, and a job this choice of disks. */
function formOf(fields, { disk = '1', allDisks }) {
  const system = [fields.os_distro, fields.os_type].find((name) => Object.hasOwn(SYSTEMS, name)) ?? '';
  const disks = allDisks ? 'all' : disk === '1' ? 'boot' : 'named';
  const { name, visibility, hw_firmware_type: firmware = '' } = fields;
  return { name: name ?? '', named: true, visibility, firmware, system, disks, disk };
}

/** Opens a form that keeps what was typed when its work fails. */
function openForm(title, form, text, yes, work) {
  form.offer = readOffered();
  const run = async (values, signal) => {
    await Promise.race([form.offer, pause(2000)]);
    throwIfStopped(signal);
    await work(signal);
  };
  ask({ title, text, yes, run, form, ready: form.ready, fill: true });
}

// ---- a file -----------------------------------------------------------------------------------

const WHOLE_FOLDER = 'Of an exported folder, choose all files together: one .ovf, its .mf and the disks.';

/** The one file that is sent. */
function fileOf(files) {
  const descriptors = files.filter(isDescriptor).length;
  if (descriptors === 1 && files.length > 1) {
    return asOva(files);
  }
  if (descriptors || files.length > 1) {
    throw new Failure(
      files.length > 1
        ? 'These files are not those of one virtual machine.'
        : 'This file only describes a virtual machine.',
      { help: WHOLE_FOLDER },
    );
  }
  return files[0];
}

/** Why the file is not stored unless the user chooses a format, and what to do instead. */
function refusalOf({ data_is, packed, unpackable }, mayUnpack) {
  const advice = [
    mayUnpack && 'Tick “Unpack” to get the disk that is in it.',
    unpackable && 'Use “tessera image upload --unpack”, because the setting import_methods lacks glance-direct.',
    packed && 'Decompress or extract it first, and choose the disk that comes out.',
    'Choose the image of a disk.',
  ].find(Boolean);
  const help = `${advice} If you want these very bytes, choose a format.`;
  return new Failure(`This file is ${data_is}, and a VM cannot start from it.`, { help });
}

const hostsUnpack = async () =>
  (await call('GET', '/v2/info/import'))['import-methods'].value.includes('glance-direct');

/** The choices with which an upload starts over. The format is not among them, because it belongs to the file. */
function choicesAgain({ fields, disk, allDisks, moreDisks }) {
  const namesOneDisk = disk && !moreDisks?.length;
  return formOf(fields, namesOneDisk ? { disk, allDisks } : { allDisks: true });
}

/** What the form takes over from the file. Throws why it cannot be uploaded. */
async function examine(form, file) {
  const found = await inspect(file);
  const mayUnpack = !!found.unpackable && (await hostsUnpack());
  const noDisk = found.data_is && refusalOf(found, mayUnpack);
  await Promise.race([form.offer, pause(2000)]);
  if (!noDisk && !offered.includes(found.format)) {
    throw new Failure(`This file is ${found.format}, and the library takes no new images of that format.`, {
      help: offered.length ? `Convert it to ${offered.join(' or ')}.` : '',
    });
  }
  const room = await Promise.race([form.room, pause(2000).then(() => null)]);
  const earlier = unfinishedWith(found.mark).find((job) => job === (form.restarts ?? job));
  if (room !== null && file.size > room && !noDisk && !earlier && !form.restarts) {
    throw new Failure(`The project may store ${bytes(room)} more, and this file has ${bytes(file.size)}.`, {
      help: 'Delete images that nobody needs, or ask for a higher quota.',
    });
  }
  const declared = earlier && !earlier.disk && !form.restarts && earlier.fields.disk_format;
  const unpack = mayUnpack && !declared;
  const format = declared || (noDisk ? '' : found.format);
  const fresh = form.restarts ? choicesAgain(form.restarts) : { name: plainName(file.name) };
  const chosen = earlier ? formOf(earlier.fields, earlier) : fresh;
  const kept = form.restarts && { visibility: form.visibility }; // the user may have narrowed it since
  return { file, found, earlier, mayUnpack, noDisk, unpack, format, ...chosen, ...kept };
}

/** Another file starts the form anew, except for the visibility and the choices of an upload that starts over. */
async function take(form, files) {
  const { visibility } = form.earlier && !form.restarts ? blank() : form; // that of an unfinished upload is its own
  Object.assign(form, blank(), { file: null, files, lookup: null, earlier: null, visibility });
  update();
  const taken = await Promise.resolve(files)
    .then((all) => examine(form, fileOf(all)))
    .catch((error) => ({ error }));
  if (form.files === files) {
    Object.assign(form, taken);
    update();
  }
}

function hint({ unpack, format, found }) {
  if (unpack || found.data_is) {
    return unpack ? 'The hosts unpack the file' : `The file itself is ${found.data_is}`;
  }
  if (format !== found.format) {
    return `The file itself is ${found.format === 'raw' ? 'in no such format' : found.format}`;
  }
  return found.sure ? 'Read from the file' : 'Nothing in the file shows that it is a disk';
}

const isRefused = (form) => form.noDisk && !form.unpack && !form.format;

function fileFields(form) {
  const continues = 'This file has an unfinished upload. With the choices below, that one continues.';
  const formats = form.unpack ? [DETECT] : [...(form.noDisk ? [['', 'Choose']] : []), ...choices(offered)];
  return html`${form.earlier ? note(continues) : nothing}${isRefused(form) ? problem(form.noDisk) : nothing}
    ${common(form, formats)}${form.mayUnpack ? unpackField(form, { format: '' }) : nothing}${diskChoice(form)}`;
}

function refusesNow() {
  const why = lost
    ? 'this page reaches no host'
    : health.service?.upload.answer === 'no' && health.service.upload.reason;
  return why ? note(`The library takes no images now, as ${why}. Try again when that is over.`) : nothing;
}

/** `restarts` is a job that has failed. The new upload has its choices, and takes its place. */
export function openUpload(files = [], restarts = null) {
  if (!isSecureContext) {
    const help = 'Over plain HTTP, the browser does not let the page check a file. Open the page with https://.';
    throw new Failure('Uploads need HTTPS.', { help });
  }
  const form = { ...blank(), file: null, restarts, hint, ready: () => !!form.file && !isRefused(form) };
  form.visibility = restarts?.fields.visibility ?? form.visibility;
  // Before a file is chosen, the dialog says whether the library takes images at all.
  form.room = roomLeft().catch((error) => ((form.error ??= error), update(), null));
  const over = (event, on) => {
    event.preventDefault();
    event.currentTarget.classList.toggle('over', on);
  };
  const drop = (event) => {
    event.stopPropagation();
    over(event, false);
    if (event.dataTransfer.files[0]) {
      take(form, [...event.dataTransfer.files]);
    }
  };
  const invitation =
    'Drop an image file here, or choose one. An OVA works too, and so do the files of an exported folder.';
  const chosen = () => html`<b>${form.files.map((f) => f.name).join(', ')}</b>
    <span class="mut">${bytes(form.file.size)}</span>`;
  const instead = () => html`<p>This takes the place of the upload of <b dir="auto">${restarts.fields.name}</b>.
    What that one has sent is deleted${restarts.disk ? ', except for disks that are ready' : ''}.
    With the same file and choices, it goes on instead.</p>`;
  const text = () => html`${refusesNow()}${restarts ? instead() : nothing}
    <div class="drop" @dragover=${(e) => over(e, true)} @dragleave=${(e) => over(e, false)} @drop=${drop}>
      ${form.file ? chosen() : html`<span>${invitation}</span>`}
      <input type="file" multiple aria-label="Image file"
        @change=${(e) => e.target.files[0] && take(form, [...e.target.files])} />
    </div>
    ${form.file ? fileFields(form) : nothing}`;
  openForm('Upload image', form, text, 'Upload', async (signal) => {
    const confirmed = { ...form }; // the user can choose another file while the name is looked up
    const wanted = await wantedOf(confirmed);
    throwIfStopped(signal);
    await startUpload(confirmed.file, confirmed.found.mark, wanted, restarts);
  });
  if (files.length) {
    take(form, files);
  }
}

// ---- a URL ------------------------------------------------------------------------------------

/** The request's `method`, but for the disk. */
function methodOf(form) {
  const uri = form.address.trim();
  const unpack = (form.unpack || form.decided) && { unpack: form.unpack };
  const format = !form.format && { detect_format: true, refuse_packed: true };
  return { name: 'web-download', uri, ...checksumFor(uri, form.checksum), ...unpack, ...format };
}

/** The name and the unpacking follow the URL until the user has chosen them. */
function typed(form, address) {
  form.address = address;
  form.unpack = form.decided ? form.unpack : PACKED.test(fileNameOf(address));
  form.name = form.named ? form.name : plainName(fileNameOf(address));
  update();
}

const urlField = (form, hint) =>
  labelled(
    'URL',
    html`<input name="url" type="url" required placeholder="https://" .value=${form.address}
    @input=${(e) => typed(form, e.target.value)} />`,
    hint,
  );

function urlFields(form, formats, hint) {
  const checksum = html`<input name="checksum" spellcheck="false" autocomplete="off" placeholder="Optional"
    .value=${form.checksum} @input=${(e) => (form.checksum = e.target.value)} />`;
  const which = 'The SHA-256 or SHA-512 of the published file, or the URL of a list such as SHA256SUMS';
  return html`${urlField(form, hint)}${common(form, [DETECT, ...choices(formats)])}
    ${labelled('Checksum', checksum, which)}
    ${unpackField(form, { decided: true })}${diskChoice(form)}`;
}

export function openUrl() {
  const form = { ...blank(), address: '', checksum: '', unpack: false };
  const text = () => html`<p>The library downloads the image by itself; this page may be closed meanwhile.
    Further disks of an OVA, and a replacement, follow when it is open again.</p>${urlFields(form, offered)}`;
  const run = async (signal) => startImport({ method: methodOf(form), ...(await wantedOf({ ...form })) }, signal);
  openForm('Import from URL', form, text, 'Import', run);
}

/** The operations that make `after` of `before`. What the user has not touched is left to others. */
const changesOf = (before, after) => [
  ...Object.keys(before)
    .filter((key) => !(key in after))
    .map((key) => ({ op: 'remove', path: `/${key}` })),
  ...Object.keys(after)
    .filter((key) => after[key] !== before[key])
    .map((key) => ({ op: 'add', path: `/${key}`, value: after[key] })),
];

const SECRET_AGAIN = 'If the URL had a password or a signature, enter that again.';
const lastFailure = (task) =>
  task?.message ? html`<p>The last import failed: ${inPageWords(task.message)}</p>` : nothing;

/** The image stands for one disk of one archive, so only the way to that archive can be corrected. */
function retryFurtherDisk(image, disk, method, task) {
  const form = { address: method.uri ?? '', named: true, decided: true };
  const which = method.first_image || importOf(image)
    ? 'The URL must lead to the very file from which the first disk has come.'
    : 'The hosts have not recorded from which file the first disk has come. Make sure that this is the same one.';
  const text = () => html`${lastFailure(task)}<p>This image gets disk ${disk}. ${which}</p>
    ${urlField(form, SECRET_AGAIN)}`;
  openForm(`Retry the import of ${nameOf(image)}`, form, text, 'Import', async (signal) => {
    const { checksum, checksum_url, first_image } = method;
    const same = { checksum, checksum_url, first_image, unpack: true, detect_format: true };
    const wanted = { method: { name: 'web-download', uri: form.address.trim(), ...same }, disk };
    await correctImport(image, { ...wanted, fields: { name: image.name } }, signal);
    say('The import has started');
  });
}

/** Imports into the same image again, so that it keeps its ID, properties and members. */
export async function retryImport({ id }) {
  let image = await call('GET', `/v2/images/${id}`);
  const [job, task] = [importOf(image), await lastTask(id)];
  const recorded = recordOf(image); // it outlasts the task, but lacks the URL
  const asked = task?.input?.import_req?.method ?? { ...recorded, ...(recorded.disk && { unpack: true }) };
  const slot = Object.keys(job?.images ?? {}).find((key) => job.images[key].id === id) ?? 'first';
  if (slot !== 'first') {
    retryFurtherDisk(image, slot, { ...job.method, uri: asked.uri ?? job.method.uri }, task);
    return;
  }
  if (asked.first_image || image.name?.endsWith(`-disk${asked.disk}`)) {
    retryFurtherDisk(image, asked.disk, asked, task);
    return;
  }
  const method = asked.uri ? asked : (job?.method ?? asked);
  const form = {
    ...formOf(image, { disk: asked.disk ?? job?.disk, allDisks: asked.all_disks ?? job?.allDisks ?? !asked.disk }),
    retries: true,
    address: method.uri ?? '',
    format: method.detect_format || (!method.uri && method.unpack) ? '' : (image.disk_format ?? ''),
    checksum: method.checksum ?? method.checksum_url ?? '',
    unpack: !!method.unpack,
    decided: method.unpack !== undefined,
  };
  let shown = fieldsOf(form);
  const text = () => html`${lastFailure(task)}
    ${urlFields(form, [...new Set([...offered, image.disk_format ?? formatOf({})])], SECRET_AGAIN)}`;
  openForm(`Retry the import of ${nameOf(image)}`, form, text, 'Import', async (signal) => {
    const wanted = { method: methodOf(form), fields: fieldsOf(form), ...unpackingOf(form) };
    const formats = { disk_format: image.disk_format, container_format: image.container_format && 'bare' };
    const changes = changesOf({ ...shown, ...formats }, fieldsOf(form));
    if (changes.length) {
      image = await patch(id, changes, signal);
      shown = fieldsOf(form);
    }
    await correctImport(image, wanted, signal);
    say('The import has started');
  });
}
