// What the page concludes from the records of a name's versions.
import assert from 'node:assert/strict';
import test from 'node:test';
import { MARK, lastVersion, lossesOf, newestFirst, standingOf, versionOf } from '../../src/ui/history.js';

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

test('a name means its listed version, or else the last published one', () => {
  const unpublished = version(9, undefined, { os_hidden: true, os_glance_version_published: undefined });
  unpublished.created_at = '2027-02-01T10:00:00Z';
  const hidden = [version(1, 'earlier'), version(3, 'withdrawn'), unpublished];
  assert.equal(lastVersion([...hidden, version(2)]).id, version(2).id);
  assert.equal(lastVersion(hidden), hidden[1]);
  assert.equal(lastVersion([unpublished]), undefined);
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

test('a name loses all that the winner lacks', () => {
  const loser = version(1, 'restored', { tags: ['prod', 'lts'], hw_disk_bus: 'scsi', min_disk: 8, protected: true });
  const winner = { tags: ['lts'], hw_disk_bus: 'sata', min_disk: 0, min_ram: 0 };
  const lost = lossesOf({ ...loser, by: 'ci', tessera_data_is: 'a text', notes: 'x'.repeat(999) }, winner);
  assert.deepEqual(lost, ['the tag prod', 'by=ci', 'notes', 'min_disk=8', 'its protection']);
});
