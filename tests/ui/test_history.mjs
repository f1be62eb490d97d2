// What the page concludes from the records of a name's versions.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { MARK, lossesOf, newestFirst, rollbackTarget, standingOf, versionOf } from '../../src/ui/history.js';

/** The hosts publish versions only a microsecond apart. */
const version = (n, mark, more = {}) => ({
  id: `00000000-0000-0000-0000-00000000000${n}`,
  status: 'active',
  created_at: '2027-01-08T10:00:00Z',
  checksum: `sum${n}`,
  tags: [],
  os_hidden: !!mark,
  os_glance_version_published: `2027-01-08T11:00:00.00000${n}Z`,
  [MARK]: mark,
  ...more,
});

test('a rollback goes to the last earlier version that is of use', () => {
  const listed = version(9);
  const versions = [
    version(1, 'earlier'),
    version(2, 'earlier'),
    version(3, 'earlier'), // its data is lost
    version(4, 'earlier', { status: 'deactivated' }),
    version(5, 'earlier', { checksum: listed.checksum }),
    version(6, 'withdrawn'),
    version(7, undefined, { os_hidden: true }),
    version(8, 'earlier', { os_hidden: false }),
    listed,
  ];
  assert.equal(rollbackTarget(listed, versions, [versions[2].id]), versions[1]);
  assert.equal(rollbackTarget(listed, versions.slice(3), []), undefined);
  const otherMachine = version(5, 'earlier', { checksum: listed.checksum, hw_firmware_type: 'uefi' });
  assert.equal(rollbackTarget(listed, [...versions, otherMachine], []), otherMachine);
});

test('versions of one minute differ, and the history orders them', () => {
  const [first, second] = [version(1, 'earlier', { os_glance_version_build: 'app-41' }), version(2)];
  assert.notEqual(versionOf(version(1)), versionOf(second));
  assert.match(versionOf(first), /build app-41/);
  const createdLater = { ...first, created_at: '2027-01-08T10:30:00Z' };
  assert.deepEqual(newestFirst([createdLater, second]), [second, createdLater]);
});

test('a mark counts only if it agrees with the listing', () => {
  const standings = [version(1, 'earlier'), version(1, 'earlier', { os_hidden: false }), version(1, 'restored')];
  assert.deepEqual(standings.map(standingOf), ['Hidden, earlier', 'Listed', 'Hidden']);
});

test('a name loses the tags and the boot settings that the winner lacks', () => {
  const loser = { tags: ['prod', 'lts'], hw_disk_bus: 'scsi', hw_rng_model: 'virtio', min_disk: 8, by: 'ci' };
  const winner = { tags: ['lts'], hw_disk_bus: 'sata', min_disk: 0, min_ram: 0 };
  assert.deepEqual(lossesOf(loser, winner), ['the tag prod', 'hw_rng_model=virtio', 'min_disk=8']);
});

test('the page knows each boot setting of the hosts', () => {
  const source = readFileSync(new URL('../../src/model/image_version.c', import.meta.url), 'utf8');
  const keys = [...source.matchAll(/\(key, "(\w+)"\)/g)].map((match) => match[1]);
  assert.ok(keys.length >= 4);
  assert.equal(lossesOf({ tags: [], ...Object.fromEntries(keys.map((key) => [key, 'x'])) }, {}).length, keys.length);
});
