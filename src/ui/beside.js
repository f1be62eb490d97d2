// Hashes a file while it is being sent, and still notices a change, which a browser sees only by the file's time.
//
// Each piece is read at least twice: to send it, and to hash it. If there is one moment before which each piece was
// read once, and after which each was read again with the same result, the image has the file as it was at that moment.
// So the back is hashed while the front is sent. When the two have met, the front is hashed while the back is sent.
import { pause } from './work.js';

const LOOK = 50; // ms between two looks at the pieces that are under way

/**
 * Returns hash(n) of each piece, which the caller must compare with what has arrived. `sending` has begun(n),
 * arrived(n) and stopped(). The result is null if two hashes of a piece differ, and incomplete after a stop.
 */
export async function hashBeside(count, sending, hash, wait = () => pause(LOOK)) {
  const pieces = Array.from({ length: count }, (_, n) => n);
  const sums = [];
  for (const n of [...pieces].reverse()) {
    if (!sending.begun(n) && !sending.stopped()) {
      sums[n] = await hash(n);
    }
  }
  while (!sending.stopped() && !pieces.every((n) => sums[n] || sending.arrived(n))) {
    await wait();
  }
  // This is the moment. A piece that has not begun by now gets its second reading when it is sent.
  for (const n of pieces.filter(sending.begun)) {
    if (sending.stopped()) {
      break;
    }
    const sum = await hash(n);
    if (sum !== (sums[n] ??= sum)) {
      return null;
    }
  }
  return sums;
}
