// What a file is, before it is sent. Its first and last bytes show the format. Whether a file without a format is no
// disk at all is for the hosts' inspection to say, so that the page refuses what the command refuses.
import { call } from './api.js';
import { Failure, reworded } from './failure.js';
import { markOf } from './marks.js';
import { optional } from './work.js';

const START = 36864; // what the hosts inspect; has the volume descriptor of an ISO
const END = 512; // a fixed VHD has its mark at the end

const text = (data, from, size) => String.fromCharCode(...data.subarray(from, from + size));

/** A partition table, a boot sector or a file system: what raw disks begin with. */
const isDisk = (data) =>
  text(data, 510, 2) === '\x55\xaa' ||
  text(data, 512, 8) === 'EFI PART' ||
  text(data, 1080, 2) === '\x53\xef' ||
  ['XFSB', 'LUKS'].includes(text(data, 0, 4)) ||
  text(data, 536, 8) === 'LABELONE';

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
const base64url = (data) => btoa(text(data, 0, data.length)).replaceAll('+', '-').replaceAll('/', '_');

/** A host of 2.1.0 takes the route for the address of an upload, to which nothing can be posted. */
function explainOldHost(error) {
  const message = 'The host that was asked runs an earlier release of Tessera, and cannot check this file.';
  const help = 'Reload the page, or choose the file again when all hosts are upgraded.';
  throw error.status === 405 ? reworded(error, message, help) : error;
}

/**
 * {mark, format, sure, data_is, packed, unpackable}. With `sure`, the data shows that it is a disk. The last three are
 * the hosts' answer: what the file is in place of a disk, whether a disk may be in it, and whether they can get it out.
 */
export async function inspect(file) {
  const ends = [file.slice(0, START), file.slice(Math.max(0, file.size - END))];
  const [mark, data, end] = await optional(Promise.all([markOf(file), ...ends.map(bytesOf)]), []);
  if (!mark) {
    throw new Failure('The file cannot be read.', { help: 'Check who may read it, or choose another one.' });
  }
  const format = formatOf(data, end);
  const sure = format !== 'raw' || isDisk(data);
  const body = { head: base64url(data), size: file.size, name: sure ? '' : file.name };
  const answer = format === 'raw' && (await call('POST', '/v1/uploads/inspect', { body }).catch(explainOldHost));
  return { mark, format, sure, ...answer };
}
