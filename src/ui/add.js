// The three ways in: a file, a URL, and commands to copy.
import { Failure, call, health, lastTask, lost, patch, pause, session } from './api.js';
import { attempt, bytes, copyButton, decoded, fail, html, labelled, nothing, open, options, problem, say, update } from './ui.js';
import { inspect } from './file.js';
import { nameOf, refresh } from './list.js';
import { mayBe } from './rights.js';
import { startUpload } from './upload.js';

export const FORMATS = ['qcow2', 'raw', 'vmdk', 'vhd', 'vhdx', 'vdi', 'iso'];

const plainName = (file) => file.replace(/^.*\//, '').replace(/\.(qcow2|img|raw|vmdk|vhdx?|vdi|iso)$/i, '');

// ---- what may be stored -----------------------------------------------------------------------

/** What the project may still store, or null: no limit. */
async function roomLeft() {
  const { usage } = await call('GET', '/v2/info/usage');
  const q = usage.image_size_total;
  return q && q.limit >= 0 ? Math.max(0, (q.limit - q.usage) * 1048576) : null;
}

// ---- the form ---------------------------------------------------------------------------------

const common = (form) => html`${labelled('Name', html`<input name="name" required pattern=".{0,255}" title="Up to 255 characters" .value=${form.name} @input=${(e) => (form.name = e.target.value)} />`)}
  <div class="row">
    ${labelled('Format', html`<select name="format" @change=${(e) => ((form.format = e.target.value), update())}>${FORMATS.map((f) => html`<option ?selected=${f === form.format}>${f}</option>`)}</select>`, form.hint?.(form))}
    ${labelled('Visibility', html`<select name="visibility" @change=${(e) => (form.visibility = e.target.value)}>
      ${[['private', 'Private: this project'], ['shared', 'Shared: projects that you choose'], ['community', 'Community: all, if they ask'], ['public', 'Public: all projects']]
        .filter(([v]) => mayBe(v))
        .map(([v, word]) => html`<option value=${v} ?selected=${v === form.visibility}>${word}</option>`)}
    </select>`)}
  </div>`;

const fieldsOf = (form) => ({ name: form.name.trim(), disk_format: form.format, container_format: 'bare', visibility: form.visibility });

const foot = (close, yes, ready) => html`<footer><span class="sp"></span><button type="button" class="btn" @click=${close}>Cancel</button><button class="btn pri" ?disabled=${!ready}>${yes}</button></footer>`;

/** Opens a form that keeps what was typed when its work fails. */
function openForm(title, form, fields, yes, run) {
  const draw = (close) => {
    const submit = async (event) => {
      event.preventDefault();
      Object.assign(form, { busy: true, error: null });
      update();
      try {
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

/** Why that file cannot be uploaded, or null. */
async function refusal(form, file) {
  if (!file.size) {
    return new Failure('This file is empty.', { help: 'Choose another one.' });
  }
  let found;
  try {
    found = await inspect(file);
  } catch {
    return new Failure('The file cannot be read.', { help: 'Check who may read it, or choose another one.' });
  }
  if (found.other) {
    return new Failure(`This file is ${found.other}, and a VM cannot start from it.`, { help: /compressed|archive/.test(found.other) ? 'Decompress or extract it first, and choose the disk that comes out.' : 'Choose the image of a disk.' });
  }
  form.found = form.format = found.format;
  form.sure = found.sure;
  const room = await Promise.race([form.room, pause(2000).then(() => null)]);
  return room !== null && file.size > room
    ? new Failure(`The project may store ${bytes(room)} more, and this file has ${bytes(file.size)}.`, { help: 'Delete images that nobody needs, or ask for a higher quota.' })
    : null;
}

async function take(form, file) {
  Object.assign(form, { file: null, error: null, name: plainName(file.name) });
  form.error = await refusal(form, file);
  form.file = form.error ? null : file;
  update();
}

function hint(form) {
  if (form.format !== form.found) {
    return `The file itself is ${form.found === 'raw' ? 'in no such format' : form.found}`;
  }
  return form.sure ? 'Read from the file' : 'Nothing in the file shows that it is a disk';
}

export function openUpload(file) {
  const form = { name: '', format: 'qcow2', visibility: 'private', file: null, hint, ready: () => !!form.file };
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
      take(form, event.dataTransfer.files[0]);
    }
  };
  openForm(
    'Upload image',
    form,
    () => html`${health.service?.upload.answer !== 'no' && !lost ? nothing : html`<div class="note"><p>The library takes no images now, as ${lost ? 'no host answers' : health.service.upload.reason}. Try again when that is over.</p></div>`}
      <div class="drop" @dragover=${(e) => over(e, true)} @dragleave=${(e) => over(e, false)} @drop=${drop}>
        ${form.file ? html`<b>${form.file.name}</b><span class="mut">${bytes(form.file.size)}</span>` : html`<span>Drop an image file here, or</span>`}
        <input type="file" aria-label="Image file" @change=${(e) => e.target.files[0] && take(form, e.target.files[0])} />
      </div>
      ${form.file ? common(form) : nothing}`,
    'Upload',
    async () => startUpload(form.file, fieldsOf(form)),
  );
  if (file) {
    take(form, file);
  }
}

// ---- a URL ------------------------------------------------------------------------------------

const url = { address: '', name: '', format: 'qcow2', visibility: 'private', named: false, checksum: '', unpack: false };

const PACKED = /\.(tar\.)?(gz|xz|bz2|zst)$|\.(tar|tgz|txz|zip|ova)$/i;

/** The request's `method`. The checksum is digits, perhaps with their algorithm or as a line of a list, or the URL of such a list. */
function methodOf(form) {
  const typed = form.checksum.trim();
  const check = /^https?:\/\//i.test(typed) ? { checksum_url: typed } : typed && { checksum: /\b(\w+:)?[\da-f]{32,}\b/i.exec(typed)?.[0] ?? typed };
  return { name: 'web-download', uri: form.address.trim(), ...check, ...((form.unpack || form.decided) && { unpack: form.unpack }) };
}

const checks = (form) => html`${labelled('Checksum', html`<input name="checksum" spellcheck="false" autocomplete="off" placeholder="Optional" .value=${form.checksum} @input=${(e) => (form.checksum = e.target.value)} />`, 'The SHA-256 or SHA-512 of the published file, or the URL of a list such as SHA256SUMS')}
  <label class="tick"><input name="unpack" type="checkbox" .checked=${form.unpack} @change=${(e) => ((form.unpack = e.target.checked), (form.decided = true), update())} /> Unpack a compressed file or an archive</label>`;

function typed(event) {
  url.address = event.target.value;
  const whole = url.address.trim().split(/[?#]/)[0];
  const file = whole.replace(PACKED, '');
  const ending = /\.ova$/i.test(whole) ? 'vmdk' : file.split('.').pop().toLowerCase();
  url.unpack = url.decided ? url.unpack : file !== whole;
  if (!url.named) {
    url.name = plainName(decoded(file));
  }
  url.format = FORMATS.includes(ending) ? ending : url.format;
  update();
}

async function importUrl(form) {
  const fields = fieldsOf(form);
  const failed = form.image; // it waits for its data, and all that was typed may have been corrected
  form.image ??= (await call('POST', '/v2/images', { body: fields })).id;
  try {
    if (failed) {
      await patch(failed, Object.entries(fields).map(([key, value]) => ({ op: 'replace', path: `/${key}`, value })));
    }
    await call('POST', `/v2/images/${form.image}/import`, { body: { method: methodOf(form) } });
  } catch (error) {
    await call('DELETE', `/v2/images/${form.image}`).catch(() => {});
    form.image = null;
    throw error;
  }
  watch({ ...form });
  Object.assign(form, { address: '', name: '', named: false, checksum: '', unpack: false, decided: false, image: null, failed: '' });
  refresh();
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
      say(`${form.name} is ready`);
      return refresh();
    }
    if (task?.status === 'failure' && task.id !== form.failed && !document.querySelector('dialog')) {
      const error = new Failure(task.message || 'The import failed.', { help: 'Correct it, and try again.' });
      refresh();
      return openUrl({ ...form, error, failed: task.id });
    }
    if (!task && !(await call('GET', `/v2/images/${form.image}`).catch((e) => e.status !== 404))) {
      return undefined; // the image was deleted meanwhile
    }
  }
}

/** Without @form it makes a new image, whatever has failed before. */
export function openUrl(form = { image: null, error: null }) {
  Object.assign(url, form, { busy: false });
  openForm(
    'Import from URL',
    url,
    () => html`<p>The library downloads the image by itself; this page may be closed meanwhile.</p>
      ${labelled('URL', html`<input name="url" type="url" required placeholder="https://" .value=${url.address} @input=${typed} />`)}
      <div @input=${(e) => (url.named ||= e.target.name === 'name')}>${common(url)}</div>${checks(url)}`,
    'Import',
    importUrl,
  );
}

/** Imports into the same image again, so that it keeps its ID, properties and members. */
export const retryImport = (image) =>
  attempt(async () => {
    const task = await lastTask(image.id);
    const before = task?.input?.import_req?.method;
    const form = { address: before?.uri ?? '', format: image.disk_format ?? 'qcow2', checksum: before?.checksum ?? before?.checksum_url ?? '', unpack: !!before?.unpack, decided: before?.unpack !== undefined };
    const fields = () => html`${task?.message ? html`<p>The last import failed: ${task.message}</p>` : nothing}
      ${labelled('URL', html`<input name="url" type="url" required .value=${form.address} @input=${(e) => (form.address = e.target.value)} />`, 'If the URL had a password or a signature, enter that again.')}
      ${labelled('Format', html`<select @change=${(e) => (form.format = e.target.value)}>${options([...new Set([...FORMATS, form.format])].map((f) => [f, f]), form.format)}</select>`)}${checks(form)}`;
    openForm(`Retry the import of ${nameOf(image)}`, form, fields, 'Import', async () => {
      await patch(image.id, [{ op: 'replace', path: '/disk_format', value: form.format }]);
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

const cli = { ca: null, tool: 'openstack' };

export function loginText(tool = cli.tool) {
  const all = variables(cli.ca);
  if (tool === 'PowerShell') {
    return [...all.map(([k, v]) => `$env:${k} = ${v === null ? `"$HOME\\Downloads\\${CA}"` : ps(v)}`), `$env:OS_PASSWORD = [Net.NetworkCredential]::new('', (Read-Host 'Password' -AsSecureString)).Password`];
  }
  return [
    'unset OS_TOKEN OS_PROJECT_ID OS_DOMAIN_NAME OS_SYSTEM_SCOPE OS_AUTH_TYPE',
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
