// Finds the parts of a piece that are more than zeros. Only these are sent, and X-Tessera-Data says where they belong.
//
// The header must stay short enough for proxies, so only the longest runs of zeros are left out. The command's limits are the
// same (client/transfer/pieces_data.c).

const BLOCK = 4096; // a run begins and ends at a multiple of this, or with the piece
const RUN_MIN = 65536;
const RUNS_MAX = 128;

/** Whether a Uint8Array has only zeros. */
export function isZero(data) {
  const words = new DataView(data.buffer, data.byteOffset, data.length);
  const end = data.length - (data.length % 4);
  for (let at = 0; at < end; at += 4) {
    if (words.getInt32(at, true) !== 0) {
      return false;
    }
  }
  return !data.subarray(end).some(Boolean);
}

export class ZeroFinder {
  size = 0;
  runs = []; // [from, to], where `to` is the byte after the last one

  /** Takes the next bytes of the piece. All but the last ones must be whole blocks. */
  add(data) {
    for (let at = 0; at < data.length; at += BLOCK) {
      const block = data.subarray(at, at + BLOCK);
      const from = this.size;
      this.size += block.length;
      if (!isZero(block)) {
        continue;
      }
      if (this.runs.at(-1)?.[1] === from) {
        this.runs.at(-1)[1] = this.size;
      } else {
        this.runs.push([from, this.size]);
      }
    }
  }

  /** The [from, to] that must be sent, in order. */
  parts() {
    const length = ([from, to]) => to - from;
    const longest = this.runs.filter((run) => length(run) >= RUN_MIN).sort((a, b) => length(b) - length(a)).slice(0, RUNS_MAX);
    const edges = [0, ...longest.sort((a, b) => a[0] - b[0]).flat(), this.size];
    return Array.from({ length: edges.length / 2 }, (_, n) => edges.slice(2 * n, 2 * n + 2)).filter(length);
  }
}

/** The value of X-Tessera-Data for these parts. */
export const dataHeader = (parts) => parts.map(([from, to]) => `${from}-${to - 1}`).join() || 'none';
