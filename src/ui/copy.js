// A copy of an image inside the cluster: a record like the original's, into which the hosts import its data.
import { nameField, visibilityField } from './add.js';
import { call } from './api.js';
import { startImport } from './begin.js';
import { ask } from './dialog.js';
import { copiedProperties } from './fields.js';
import { nameOf, warnOfSecondMatch } from './list.js';
import { whichVersion } from './preview.js';
import { session } from './session.js';
import { html, note, nothing, notify } from './ui.js';
import { each } from './work.js';

const isForbidden = (image) =>
  call('POST', '/v1/uploads/check', { body: { image, sizes: [] } }).then(
    () => false,
    (error) => error.status === 403,
  );

/** A cloud may let the user read a property, but not create it. Returns the names of those. */
async function protectedOf(fields, properties) {
  if (!(await isForbidden({ ...fields, ...Object.fromEntries(properties) })) || (await isForbidden(fields))) {
    return [];
  }
  const refused = await each(properties, ([name, value]) => isForbidden({ ...fields, [name]: value }));
  return properties.filter((_, n) => refused[n]).map(([name]) => name);
}

export function copyImage(original) {
  const { id, disk_format, container_format, min_disk, min_ram } = original;
  const form = { name: `${[...(original.name ?? 'image')].slice(0, 250).join('')}-copy`, visibility: 'private' };
  const references = ['kernel_id', 'ramdisk_id', 'cinder_encryption_key_id', 'os_encrypt_key_id']
    .filter((name) => original[name]);
  const depends = `What ${references.join(' and ')} names is not copied, so the copy still depends on it.`;
  ask({
    title: `Copy ${nameOf(original)}`,
    text: () => html`${whichVersion(original)}<p>The copy belongs to your project, and counts toward its quota.
        It has the original’s data and properties, except those that tie a snapshot to its server.</p>
      ${references.length ? note(depends) : nothing}${nameField(form)}${visibilityField(form)}`,
    yes: 'Make the copy',
    fill: true,
    form,
    run: async (values, signal) => {
      const own = {
        name: form.name.trim(),
        visibility: form.visibility,
        disk_format,
        container_format,
        min_disk,
        min_ram,
      };
      const lacking = await protectedOf(own, copiedProperties(original));
      const properties = copiedProperties(original).filter(([name]) => !lacking.includes(name));
      const method = { name: 'web-download', uri: `tessera:///${id}` };
      await startImport({ fields: { ...Object.fromEntries(properties), ...own }, method }, signal);
      await warnOfSecondMatch({ name: own.name, owner: session.project?.id });
      if (lacking.length) {
        notify(`The copy lacks these properties, because you may not create them: ${lacking.join(', ')}.`);
      }
    },
  });
}
