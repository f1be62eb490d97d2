// The settings without which a guest may not boot. A plain disk brings none, and a version inherits nothing.

/** Nova's default comes first, and then other words for it. */
const SETTINGS = [
  { label: 'firmware', keys: ['hw_firmware_type'], usual: ['bios'] },
  { label: 'disk bus', keys: ['hw_disk_bus'], usual: ['virtio'] },
  { label: 'architecture', keys: ['hw_architecture', 'architecture'], usual: ['x86_64', 'amd64'] },
];

/** [{label, key, value, usual}]: where the listed version differs from Nova's default, and the new one says nothing. */
export const unstatedSettings = (listed, next) =>
  SETTINGS.filter(({ keys }) => !keys.some((key) => next[key])).flatMap(({ label, keys, usual }) => {
    const key = keys.find((name) => listed[name] && !usual.includes(`${listed[name]}`.toLowerCase()));
    return key ? { label, key, value: listed[key], usual: usual[0] } : [];
  });

/** Whether the hosts have taken the image's settings from the descriptor of an export. */
export const isDescribed = (image) => /^(Set|Kept|Dropped):/m.test(image.tessera_import_notes ?? '');
