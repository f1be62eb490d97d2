// What a file is, from its first and last bytes: the same that the hosts look for (src/inspect).

const START = 40960; // has the volume descriptor of an ISO
const END = 512; // a fixed VHD has its mark at the end
const SNAPSHOT = 'a part of a VMware snapshot';
const BESIDE_DISK = /-(sesparse|delta|ctk|digest)\.vmdk$/i;

const text = (data, from, size) => String.fromCharCode(...data.subarray(from, from + size));

// No disk, but often chosen as one. The code decides by the kind, and the name is for people.
// 'unpackable' is what the hosts unpack, and 'packed' what users must unpack themselves.
const STARTS = {
  unpackable: { '\x1f\x8b\x08': 'compressed with gzip', '\xfd7zXZ': 'compressed with xz', '\x28\xb5\x2f\xfd': 'compressed with zstd', BZh: 'compressed with bzip2', 'PK\x03\x04': 'a zip archive' },
  packed: {
    '\x04\x22\x4d\x18': 'compressed with lz4', '\x5d\0\0\x80\0': 'compressed with lzma', LZIP: 'compressed with lzip', '\x89LZO': 'compressed with lzop', '\x1f\x9d\x90': 'compressed with compress',
    '7z\xbc\xaf': 'a 7z archive', 'Rar!': 'a rar archive',
  },
  other: {
    'VMA\0': 'a backup of Proxmox VE', '<?xml': 'an XML document', 'version https://git-lfs': 'a pointer of Git LFS', '%PDF-': 'a PDF document', '\x89PNG': 'a picture', '\xff\xd8\xff': 'a picture',
    '\xbe\xba\xfe\xca\0\0\0\0': SNAPSHOT, COWD: SNAPSHOT,
  },
};

/** {kind, name} of a file that is no disk, or null. */
function other(data, fileName) {
  for (const [kind, names] of Object.entries(STARTS)) {
    const start = Object.keys(names).find((s) => text(data, 0, s.length) === s);
    if (start) return { kind, name: names[start] };
  }
  if (text(data, 257, 5) === 'ustar') return { kind: 'unpackable', name: /\.ovf\0/i.test(text(data, 0, 100)) ? 'an OVA archive' : 'a tar archive' };
  if (/^(\xef\xbb\xbf)?\s*<(!doctype html|html|head)/i.test(text(data, 0, 200))) return { kind: 'other', name: 'a web page' };
  return BESIDE_DISK.test(fileName) && !isDisk(data) ? { kind: 'other', name: 'a file that VMware keeps beside a disk' } : null;
}

/** A partition table, a boot sector or a file system: what raw disks begin with. */
const isDisk = (data) =>
  text(data, 510, 2) === '\x55\xaa' || text(data, 512, 8) === 'EFI PART' || text(data, 1080, 2) === '\x53\xef' || ['XFSB', 'LUKS'].includes(text(data, 0, 4)) || text(data, 536, 8) === 'LABELONE';

function formatOf(data, end) {
  const head = text(data, 0, 8);
  if (head.startsWith('QFI\xfb')) return 'qcow2';
  if (head.startsWith('KDMV') || text(data, 0, 21) === '# Disk DescriptorFile') return 'vmdk';
  if (head === 'vhdxfile') return 'vhdx';
  if (head === 'conectix' || text(end, 0, 8) === 'conectix') return 'vhd';
  if (text(data, 64, 4) === '\x7f\x10\xda\xbe') return 'vdi';
  return text(data, 32769, 5) === 'CD001' ? 'iso' : 'raw';
}

const bytesOf = async (blob) => new Uint8Array(await blob.arrayBuffer());

/** {format, other: {kind, name} of what it is in place of a disk, or null, sure: the data shows that it is a disk} */
export async function inspect(file) {
  const data = await bytesOf(file.slice(0, START));
  const end = await bytesOf(file.slice(Math.max(0, file.size - END)));
  const format = formatOf(data, end);
  return { format, other: format === 'raw' ? other(data, file.name) : null, sure: format !== 'raw' || isDisk(data) };
}
