// The hashing beside an upload, against a model of its lanes and of a file that changes.
// `tools/check javascript` runs it.
import assert from 'node:assert/strict';
import test from 'node:test';
import { hashBeside } from '../../src/ui/beside.js';

/** Returns pick(n), which gives the same numbers below n in each run. */
function seeded(seed) {
    return (n) => Math.floor(((seed = (seed * 48271) % 2147483647) / 2147483647) * n);
}

/** An upload with three lanes, which reads a piece at any time between its beginning and its arrival. */
async function upload(pick, writes) {
    const count = 1 + pick(12);
    const file = Array.from({ length: count }, (_, n) => `${n}`);
    const states = [file.join()]; // all that the file has been
    const arrived = file.map((piece) => (pick(8) ? undefined : piece)); // an earlier try has sent some
    const left = [...file.keys()].filter((n) => !arrived[n]);
    const untouched = new Set(left);
    const lanes = [null, null, null];
    const speed = 1 + pick(12);
    const moveLane = (k) => {
        const lane = lanes[k];
        if (!lane) {
            lanes[k] = left.length ? { n: left.shift() } : null;
            untouched.delete(lanes[k]?.n);
        } else if (!lane.data) {
            lane.data = file[lane.n];
        } else {
            pick(10) ? (arrived[lane.n] = lane.data) : left.unshift(lane.n); // a lane may give its piece back
            lanes[k] = null;
        }
    };
    const timePasses = () => {
        for (let moves = pick(speed + 1); moves > 0; moves--) {
            moveLane(pick(lanes.length));
        }
        if (writes > 0 && !pick(6)) {
            file[pick(count)] += `+${writes--}`;
            states.push(file.join());
        }
    };
    const hash = async (n) => {
        timePasses();
        const sum = file[n];
        timePasses();
        return sum;
    };
    const sending = { begun: (n) => !untouched.has(n), arrived: (n) => !!arrived[n], stopped: () => false };
    const sums = await hashBeside(count, sending, hash, timePasses);
    while (!arrived.every(Boolean)) {
        timePasses();
    }
    return { accepted: sums?.join() === arrived.join(), image: arrived.join(), states };
}

test('a file that stays the same is accepted', async () => {
    const pick = seeded(1);
    for (let run = 0; run < 500; run++) {
        assert.ok((await upload(pick, 0)).accepted, `run ${run}`);
    }
});

test('an image that is accepted has the file as it was at one moment', async () => {
    const pick = seeded(2);
    let refused = 0;
    for (let run = 0; run < 20000; run++) {
        const { accepted, image, states } = await upload(pick, 1 + pick(3));
        assert.ok(!accepted || states.includes(image), `run ${run}: the file was never ${image}`);
        refused += accepted ? 0 : 1;
    }
    assert.ok(refused > 1000);
});

test('after a stop, no further piece is read, and none is waited for', async () => {
    const hashed = [];
    const sending = { begun: (n) => n < 3, arrived: () => false, stopped: () => hashed.length === 2 };
    await hashBeside(8, sending, async (n) => `${hashed.push(n)}`);
    assert.deepEqual(hashed, [7, 6]);
});
