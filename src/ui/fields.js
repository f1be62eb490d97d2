// Which members of an image's record are its own fields, and which are properties that anybody may name.

/** The one list of reserved names. The API has fields and properties side by side, so writing one changes the field. */
const RESERVED = new Set(
  `id name status visibility protected os_hidden checksum os_hash_algo os_hash_value owner size virtual_size
  container_format disk_format created_at updated_at tags min_disk min_ram self file schema stores locations direct_url
  location deleted deleted_at tessera_disks tessera_import_notes`.split(/\s+/),
);

export const isReserved = (name) => RESERVED.has(name) || name.startsWith('os_glance');
export const propertiesOf = (image) => Object.entries(image).filter(([name]) => !isReserved(name));
export const asText = (value) => (typeof value === 'string' ? value : JSON.stringify(value));

/** What ties a snapshot or backup to its server, or a key to its image. The command leaves the same out of a copy. */
export const NOT_COPIED = `instance_uuid image_type backup_type base_image_ref owner_id user_id owner_user_name
  owner_project_name boot_roles image_state image_location cinder_encryption_key_deletion_policy
  os_encrypt_key_deletion_policy`.split(/\s+/);

const isCopied = ([name, value]) =>
  typeof value === 'string' && !NOT_COPIED.includes(name) && !/^(owner_specified\.|tessera_)/.test(name);

/** The properties that a copy takes from its original. */
export const copiedProperties = (image) => propertiesOf(image).filter(isCopied);

/** The names of `added` that fit several images of one owner once those are listed too. */
export function ambiguousNames(added, listed) {
  const keyOf = ({ owner, name }) => JSON.stringify([owner, name]);
  const ids = new Map(added.map((image) => [keyOf(image), new Set()]));
  [...added, ...listed].forEach((image) => ids.get(keyOf(image))?.add(image.id));
  return [...new Set(added.filter((image) => ids.get(keyOf(image)).size > 1).map(({ name }) => name))];
}

export const FORMATS = ['qcow2', 'raw', 'vmdk', 'vhd', 'vhdx', 'vdi', 'iso'];
