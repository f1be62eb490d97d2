// The three ways in: a file, a URL, and commands to copy.
import { Failure, call, health, lastTask, lost, patch, pause, session } from './api.js';
import { attempt, bytes, copyButton, decoded, fail, html, labelled, nothing, open, options, problem, say, update } from './ui.js';
import { inspect } from './file.js';
import { nameOf, refresh } from './list.js';
import { mayBe } from './rights.js';
import { asOva, importReport, isDescriptor, otherDisks } from './unpack.js';
import { announce, startUpload } from './upload.js';

export const FORMATS = ['qcow2', 'raw', 'vmdk', 'vhd', 'vhdx', 'vdi', 'iso'];

const PACKED = /\.(tar\.)?(gz|xz|bz2|zst)$|\.(tar|tgz|txz|zip|ova|ovf)$/i;
const plainName = (file) => file.replace(/^.*\//, '').replace(PACKED, '').replace(/\.(qcow2|img|raw|vmdk|vhdx?|vdi|iso)$/i, '');

// ---- what may be stored -----------------------------------------------------------------------

/** What the project may still store, or null: no limit. */
async function roomLeft() {
  const { usage } = await call('GET', '/v2/info/usage');
  const q = usage.image_size_total;
  return q && q.limit >= 0 ? Math.max(0, (q.limit - q.usage) * 1048576) : null;
}

/** The formats that new images may have, which the setting disk_formats can narrow. */
let offered = FORMATS;

/** The hosts check the format in any case, so the menu stays as it is if they do not answer. */
async function readOffered() {
  const formats = (await call('GET', '/v2/schemas/image').catch(() => null))?.properties?.disk_format?.enum;
  offered = formats ? FORMATS.filter((f) => formats.includes(f)) : offered;
  update();
}

/** An image needs a format before the hosts have detected the right one. */
const formatOf = (form) => form.format || (offered.includes('raw') ? 'raw' : (offered[0] ?? 'raw'));

// ---- the form ---------------------------------------------------------------------------------

/** Each dialog begins with these, so that nothing is left of the one before. Without a format, the hosts detect it. */
const blank = () => ({ name: '', format: '', visibility: 'private', firmware: '', system: '', disks: 'all', disk: '', error: null });

const select = (form, key, pairs) => html`<select name=${key} @change=${(e) => ((form[key] = e.target.value), update())}>${options(pairs, form[key])}</select>`;

const DETECT = ['', 'Detect automatically'];
const choices = (formats) => formats.map((f) => [f, f]);
const VISIBILITIES = [['private', 'Private: this project'], ['shared', 'Shared: projects that you choose'], ['community', 'Community: all, if they ask'], ['public', 'Public: all projects']];
/** By the values of os_distro; `linux` is only an os_type. */
const SYSTEMS = { debian: 'Debian', fedora: 'Fedora', rhel: 'Red Hat Enterprise Linux', rocky: 'Rocky Linux', ubuntu: 'Ubuntu', linux: 'Other Linux', windows: 'Windows' };

function common(form, formats) {
  const unset = ['', form.unpack ? 'As the OVA says, if any' : 'Not specified'];
  return html`${labelled('Name', html`<input name="name" required pattern=".{0,255}" title="Up to 255 characters" .value=${form.name} @input=${(e) => ((form.name = e.target.value), (form.named = true))} />`)}
    <div class="row">
      ${labelled('Format', select(form, 'format', formats), form.hint?.(form))}
      ${labelled('Visibility', select(form, 'visibility', VISIBILITIES.filter(([v]) => mayBe(v))))}
    </div>
    <div class="row">
      ${labelled('Firmware', select(form, 'firmware', [unset, ['bios', 'BIOS'], ['uefi', 'UEFI']]))}
      ${labelled('Operating system', select(form, 'system', [unset, ...Object.entries(SYSTEMS)]))}
    </div>`;
}

const DISKS = [['all', 'One image for each disk'], ['boot', 'Only the disk that boots'], ['named', 'Only the disk that I name']];
const diskField = (form) => labelled('Disk', html`<input name="disk" required pattern=".*\\S.*" .value=${form.disk} @input=${(e) => (form.disk = e.target.value)} />`, 'Its file name or its number; 1 boots');
const diskChoice = (form, hint) =>
  form.unpack ? html`<div class="row">${labelled('If there are several disks', select(form, 'disks', DISKS), form.disks === 'all' && hint)}${form.disks === 'named' ? diskField(form) : nothing}</div>` : nothing;
const diskOf = (form) => (form.disks === 'named' ? form.disk.trim() : '1');

/** The properties that the user has chosen. They win over those of an OVA. */
const guestOf = ({ firmware, system }) => ({
  ...(firmware && { hw_firmware_type: firmware }),
  ...(system && { os_type: system === 'windows' ? 'windows' : 'linux' }),
  ...(system && system !== 'linux' && { os_distro: system }),
});

const fieldsOf = (form) => ({ name: form.name.trim(), disk_format: formatOf(form), container_format: 'bare', visibility: form.visibility, ...guestOf(form) });

const foot = (close, yes, ready) => html`<footer><span class="sp"></span><button type="button" class="btn" @click=${close}>Cancel</button><button class="btn pri" ?disabled=${!ready}>${yes}</button></footer>`;

/** Opens a form that keeps what was typed when its work fails. */
function openForm(title, form, fields, yes, run) {
  form.offer = readOffered();
  const draw = (close) => {
    const submit = async (event) => {
      event.preventDefault();
      Object.assign(form, { busy: true, error: null });
      update();
      try {
        await Promise.race([form.offer, pause(2000)]);
        await run(form);
        close();
      } catch (error) {
        fail(form, error);
      }
      form.busy = false;
      update();
    };
    return html`<form @submit=${submit}><header><h1>${title}</h1></header>
      <div class="in">${problem(form.error)}${fields()}</div>${foot(close, yes, !form.busy && (form.ready?.() ?? true))}</form>`;
  };
  open(draw, { form });
}

// ---- a file -----------------------------------------------------------------------------------

/** What inspect() calls the files that the hosts can unpack. */
const WHOLE_FOLDER = 'Of an exported folder, choose all files together: one .ovf, its .mf and the disks.';

/** The one file that is sent. */
function fileOf(files) {
  const descriptors = files.filter(isDescriptor).length;
  if (descriptors === 1 && files.length > 1) {
    return asOva(files);
  }
  if (descriptors || files.length > 1) {
    throw new Failure(files.length > 1 ? 'These files are not those of one virtual machine.' : 'This file only describes a virtual machine.', { help: WHOLE_FOLDER });
  }
  return files[0];
}

/** What the form takes over from the file. Throws why it cannot be uploaded. */
async function examine(form, file) {
  if (!file.size) {
    throw new Failure('This file is empty.', { help: 'Choose another one.' });
  }
  const found = await inspect(file).catch(() => Promise.reject(new Failure('The file cannot be read.', { help: 'Check who may read it, or choose another one.' })));
  const unpack = isDescriptor(file) || found.other?.kind === 'unpackable';
  if (found.other && !unpack) {
    throw new Failure(`This file is ${found.other.name}, and a VM cannot start from it.`, { help: found.other.kind === 'packed' ? 'Decompress or extract it first, and choose the disk that comes out.' : 'Choose the image of a disk.' });
  }
  if (unpack && !(await call('GET', '/v2/info/import'))['import-methods'].value.includes('glance-direct')) {
    throw new Failure('The hosts cannot unpack this file, because the setting import_methods lacks glance-direct.', { help: 'Use “tessera image upload --unpack”.' });
  }
  await Promise.race([form.offer, pause(2000)]);
  if (!unpack && !offered.includes(found.format)) {
    throw new Failure(`This file is ${found.format}, and the library takes no new images of that format.`, { help: offered.length ? `Convert it to ${offered.join(' or ')}.` : '' });
  }
  const room = await Promise.race([form.room, pause(2000).then(() => null)]);
  if (room !== null && file.size > room && !unpack) {
    throw new Failure(`The project may store ${bytes(room)} more, and this file has ${bytes(file.size)}.`, { help: 'Delete images that nobody needs, or ask for a higher quota.' });
  }
  return { file, unpack, name: plainName(file.name), format: unpack ? '' : found.format, found: found.format, sure: found.sure };
}

/** Another file starts the form anew, except for the visibility. */
async function take(form, files) {
  Object.assign(form, blank(), { file: null, files, visibility: form.visibility });
  update();
  const taken = await Promise.resolve(files).then((all) => examine(form, fileOf(all))).catch((error) => ({ error }));
  if (form.files === files) {
    Object.assign(form, taken);
    update();
  }
}

function hint(form) {
  if (form.unpack) {
    return 'The hosts unpack the file';
  }
  if (form.format !== form.found) {
    return `The file itself is ${form.found === 'raw' ? 'in no such format' : form.found}`;
  }
  return form.sure ? 'Read from the file' : 'Nothing in the file shows that it is a disk';
}

export function openUpload(files = []) {
  const form = { ...blank(), file: null, hint, ready: () => !!form.file };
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
  openForm(
    'Upload image',
    form,
    () => html`${health.service?.upload.answer !== 'no' && !lost ? nothing : html`<div class="note"><p>The library takes no images now, as ${lost ? 'this page reaches no host' : health.service.upload.reason}. Try again when that is over.</p></div>`}
      <div class="drop" @dragover=${(e) => over(e, true)} @dragleave=${(e) => over(e, false)} @drop=${drop}>
        ${form.file ? html`<b>${form.files.map((f) => f.name).join(', ')}</b><span class="mut">${bytes(form.file.size)}</span>` : html`<span>Drop an image file here, or choose one. An OVA works too, and so do the files of an exported folder.</span>`}
        <input type="file" multiple aria-label="Image file" @change=${(e) => e.target.files[0] && take(form, [...e.target.files])} />
      </div>
      ${form.file ? html`${common(form, form.unpack ? [DETECT] : choices(offered))}${diskChoice(form, '')}` : nothing}`,
    'Upload',
    async () => startUpload(form.file, fieldsOf(form), form.unpack ? { disk: diskOf(form), allDisks: form.disks === 'all' } : {}),
  );
  if (files.length) {
    take(form, files);
  }
}

// ---- a URL ------------------------------------------------------------------------------------

/** The request's `method`. The checksum is digits, perhaps with their algorithm or as a line of a list, or the URL of such a list. */
function methodOf(form) {
  const typed = form.checksum.trim();
  const check = /^https?:\/\//i.test(typed) ? { checksum_url: typed } : typed && { checksum: /\b(\w+:)?[\da-f]{32,}\b/i.exec(typed)?.[0] ?? typed };
  const unpack = form.unpack ? { unpack: true, disk: diskOf(form) } : form.decided && { unpack: false };
  return { name: 'web-download', uri: form.address.trim(), ...check, ...unpack, ...(!form.format && { detect_format: true }) };
}

const checks = (form) => html`${labelled('Checksum', html`<input name="checksum" spellcheck="false" autocomplete="off" placeholder="Optional" .value=${form.checksum} @input=${(e) => (form.checksum = e.target.value)} />`, 'The SHA-256 or SHA-512 of the published file, or the URL of a list such as SHA256SUMS')}
  <label class="tick"><input name="unpack" type="checkbox" .checked=${form.unpack} @change=${(e) => ((form.unpack = e.target.checked), (form.decided = true), update())} /> Unpack a compressed file or an archive</label>`;

/** The name and the unpacking follow the URL until the user has chosen them. */
function typed(form, address) {
  const file = address.trim().split(/[?#]/)[0];
  form.address = address;
  form.unpack = form.decided ? form.unpack : PACKED.test(file);
  form.name = form.named ? form.name : plainName(decoded(file));
  update();
}

/** Creates an image, and starts its import. If that is refused, no image is left. */
async function startImport(fields, method) {
  const { id } = await call('POST', '/v2/images', { body: fields });
  try {
    await call('POST', `/v2/images/${id}/import`, { body: { method } });
  } catch (error) {
    await call('DELETE', `/v2/images/${id}`).catch(() => {});
    throw error;
  }
  return id;
}

/** The image of a failed try gives way to a new one, because all that was typed may have been corrected. */
async function importUrl(form) {
  const failed = form.image && (await call('GET', `/v2/images/${form.image}`).catch(() => null));
  if (failed?.status === 'queued') {
    await call('DELETE', `/v2/images/${failed.id}`).catch(() => {}); // otherwise the list shows it as failed
  }
  form.image = await startImport(fieldsOf(form), methodOf(form));
  watch({ ...form });
  refresh();
}

async function imported(form) {
  const image = await call('GET', `/v2/images/${form.image}`);
  announce(image, importReport(image));
  for (const { disk, fields } of form.unpack && form.disks === 'all' ? otherDisks(image) : []) {
    await importUrl({ ...form, ...blank(), name: fields.name, named: true, visibility: fields.visibility, disks: 'named', disk, image: null });
  }
}

/** Follows the import to its end, or to a logout; when it fails, the form comes back as it was, with the reason. */
async function watch(form) {
  for (;;) {
    await pause(1500);
    const task = session && (await lastTask(form.image).catch(() => null));
    if (!session) {
      return undefined;
    }
    if (task?.status === 'success') {
      await attempt(() => imported(form));
      return refresh();
    }
    if (task?.status === 'failure' && !document.querySelector('dialog')) {
      const error = new Failure(task.message || 'The import failed.', { help: 'Correct it, and try again.' });
      refresh();
      return openUrl({ ...form, error, busy: false });
    }
    if (!task && !(await call('GET', `/v2/images/${form.image}`).catch((e) => e.status !== 404))) {
      return undefined; // the image was deleted meanwhile
    }
  }
}

export function openUrl(form = { ...blank(), address: '', checksum: '', unpack: false }) {
  openForm(
    'Import from URL',
    form,
    () => html`<p>The library downloads the image by itself; this page may be closed meanwhile.</p>
      ${labelled('URL', html`<input name="url" type="url" required placeholder="https://" .value=${form.address} @input=${(e) => typed(form, e.target.value)} />`)}
      ${common(form, [DETECT, ...choices(offered)])}${checks(form)}${diskChoice(form, 'Keep this page open until the first one is ready')}`,
    'Import',
    importUrl,
  );
}

/** Imports into the same image again, so that it keeps its ID, properties and members. */
export const retryImport = (image) =>
  attempt(async () => {
    let format = image.disk_format;
    const task = await lastTask(image.id);
    const before = task?.input?.import_req?.method;
    const form = { address: before?.uri ?? '', format: before?.detect_format ? '' : (image.disk_format ?? ''), disks: 'named', disk: before?.disk ?? '1', checksum: before?.checksum ?? before?.checksum_url ?? '', unpack: !!before?.unpack, decided: before?.unpack !== undefined };
    const fields = () => html`${task?.message ? html`<p>The last import failed: ${task.message}</p>` : nothing}
      ${labelled('URL', html`<input name="url" type="url" required .value=${form.address} @input=${(e) => (form.address = e.target.value)} />`, 'If the URL had a password or a signature, enter that again.')}
      ${labelled('Format', select(form, 'format', [DETECT, ...choices([...new Set([...offered, image.disk_format ?? formatOf({})])])]))}${checks(form)}${form.unpack ? diskField(form) : nothing}`;
    openForm(`Retry the import of ${nameOf(image)}`, form, fields, 'Import', async () => {
      if (formatOf(form) !== format) {
        format = (await patch(image.id, [{ op: 'replace', path: '/disk_format', value: formatOf(form) }])).disk_format;
      }
      await call('POST', `/v2/images/${image.id}/import`, { body: { method: methodOf(form) } });
      say('The import has started');
      refresh();
    });
  });

// ---- commands ---------------------------------------------------------------------------------

/** One word for sh, bash and zsh, whatever is in it. */
export const sh = (word) => `'${word.replaceAll("'", `'\\''`)}'`;
/** One for PowerShell, where typographic quotes end a text too. */
export const ps = (word) => `'${word.replace(/['‘’‚‛]/g, '$&$&')}'`;

const CA = 'tessera-ca.pem';

function variables(ca) {
  const { user, project } = session;
  return [
    ['OS_AUTH_URL', session.auth],
    ['OS_IDENTITY_API_VERSION', '3'],
    ['OS_REGION_NAME', session.region],
    ['OS_USER_DOMAIN_NAME', user.domain.name],
    ['OS_USERNAME', user.name],
    ...(project ? [['OS_PROJECT_DOMAIN_NAME', project.domain.name], ['OS_PROJECT_NAME', project.name]] : []),
    ...(ca ? [['OS_CACERT', null]] : []),
  ];
}

/** Clients prefer an ID to a name, so what an earlier RC file has left would win. */
const STALE = [
  'TOKEN AUTH_TYPE SYSTEM_SCOPE TRUST_ID USER_ID USER_DOMAIN_ID',
  'PROJECT_ID PROJECT_NAME PROJECT_DOMAIN_ID PROJECT_DOMAIN_NAME',
  'DOMAIN_ID DOMAIN_NAME DEFAULT_DOMAIN_ID TENANT_ID TENANT_NAME',
  'APPLICATION_CREDENTIAL_ID APPLICATION_CREDENTIAL_SECRET',
].map((line) => line.split(' ').map((name) => `OS_${name}`));
export const UNSET_LINES = STALE.map((names) => `unset ${names.join(' ')}`);

const cli = { ca: null, tool: 'openstack' };

export function loginText(tool = cli.tool) {
  const all = variables(cli.ca);
  if (tool === 'PowerShell') {
    return [...STALE.map((names) => `${names.map((name) => `$env:${name} = `).join('')}$null`), ...all.map(([k, v]) => `$env:${k} = ${v === null ? `"$HOME\\Downloads\\${CA}"` : ps(v)}`), `$env:OS_PASSWORD = [Net.NetworkCredential]::new('', (Read-Host 'Password' -AsSecureString)).Password`];
  }
  return [
    ...UNSET_LINES,
    ...all.map(([k, v]) => `export ${k}=${v === null ? `"$HOME/Downloads/${CA}"` : sh(v)}`),
    `printf 'Password: '; IFS= read -rs OS_PASSWORD; export OS_PASSWORD; echo`,
  ];
}

const importText = {
  openstack: ['openstack image create --progress --private \\', '  --disk-format qcow2 --file ', 'image.qcow2', ' ', 'my-image'],
  tessera: ['tessera image upload ', '', 'image.qcow2', ' --name ', 'my-image'],
  PowerShell: ['openstack image create --progress --private `', '  --disk-format qcow2 --file ', 'image.qcow2', ' ', 'my-image'],
};

function save(name, data) {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([data]));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10000);
}

/** @param {boolean} adds whether the user may add images, not only see them */
export function openCli(adds = true) {
  // Where the certificate is the operator's own, clients trust it without our help.
  call('GET', '/ui/ca.pem', { token: null, quiet: true }).then((text) => ((cli.ca = text), update()), () => {});
  open(
    (close) => {
      const login = loginText();
      const [first, second, file, between, name] = importText[cli.tool];
      const lines = first + (second ? '\n' : '') + second;
      return html`<header>
          <h1>${adds ? 'Import with CLI' : 'Log in with CLI'}</h1><span class="sp"></span>
          <div class="seg" role="group" aria-label="Command">${Object.keys(importText).map((t) => html`<button aria-pressed=${cli.tool === t} @click=${() => ((cli.tool = t), update())}>${t}</button>`)}</div>
        </header>
        <div class="in">
          <div class="lab">Log in as ${session.user.name}${session.project ? ` to ${session.project.name}` : ''}<span class="sp"></span>${copyButton(() => `${login.join('\n')}\n`, 'login')}</div>
          <pre id="cli-login">${login.slice(0, -1).join('\n')}
<mark>${login.at(-1)}</mark></pre>
          ${adds
            ? html`<div class="lab">Import the image<span class="sp"></span>${copyButton(`${lines}${file}${between}${name}\n`, 'import')}</div>
                <pre id="cli-import">${lines}<em>${file}</em>${between}<em>${name}</em></pre>`
            : nothing}
        </div>
        <footer>
          <button class="btn" @click=${() => save('openrc', `${loginText('openstack').join('\n')}\n`)}>Download openrc</button>
          ${cli.ca ? html`<button class="btn" @click=${() => save(CA, cli.ca)}>Download ${CA}</button>` : nothing}
          <span class="sp"></span><button class="btn pri" @click=${close}>Done</button>
        </footer>`;
    },
    { wide: true },
  );
}
