// The web UI's functions that need no browser. `tools/check javascript` runs this with `node --test`.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { env } from 'node:process';
import test from 'node:test';
import { formatAddress, oneOf, parseAddress } from '../../src/ui/address.js';
import { checksumFor } from '../../src/ui/checksum.js';
import { PAGE_WORDS, failure, ifTaken, inPageWords, loginFailure } from '../../src/ui/failure.js';
import { NOT_COPIED, ambiguousNames, copiedProperties, isReserved, propertiesOf } from '../../src/ui/fields.js';
import { endOfId } from '../../src/ui/history.js';
import { isDescribed, unstatedSettings } from '../../src/ui/machine.js';
import { compareMarks, samplesOf } from '../../src/ui/marks.js';
import { projectsCalled, withLabels } from '../../src/ui/names.js';
import { shLogin } from '../../src/ui/shell.js';
import { withoutSecret } from '../../src/ui/stored.js';
import { bytes, count, hasWord, of, searchable, span, wordsOf } from '../../src/ui/words.js';
import { each, inParts, optional, pause } from '../../src/ui/work.js';

const source = (path) => readFileSync(new URL(`../../src/${path}`, import.meta.url), 'utf8');
const refusal = (status, body) => failure({ status, text: JSON.stringify(body), headers: new Map() });

/** Returns pick(n), which gives the same numbers below n in each run. */
function seeded(seed) {
    return (n) => Math.floor(((seed = (seed * 48271) % 2147483647) / 2147483647) * n);
}

test('any view survives its address', () => {
    const pick = seeded(1);
    const signs = [...'a /?#&=%+é💿'];
    const text = () => Array.from({ length: 1 + pick(8) }, () => signs[pick(signs.length)]).join('');
    for (let n = 0; n < 2000; n++) {
        const place = { screen: 'images', rest: pick(2) ? text() : '', params: { q: text(), list: text() } };
        assert.deepEqual(parseAddress(formatAddress(place)), place);
    }
});

test('an address that was typed wrongly shows something', () => {
    assert.deepEqual(parseAddress(''), { screen: 'images', rest: '', params: {} });
    assert.deepEqual(parseAddress('#/images/%zz?q=a?b'), { screen: 'images', rest: '%zz', params: { q: 'a?b' } });
    assert.equal(oneOf('constructor', ['hidden']), '');
    assert.equal(formatAddress({ screen: 'users', params: { q: '' } }), '#/users');
});

test('each() starts nothing after its signal, and waits for what has begun', async () => {
    const work = new AbortController();
    const [begun, ended] = [[], []];
    const step = async (n) => {
        begun.push(n);
        await pause(1);
        ended.push(n);
        work.abort();
    };
    await each([...Array(100).keys()], step, work.signal);
    assert.deepEqual(begun, [0, 1, 2, 3, 4]);
    assert.deepEqual(ended, begun);
});

test('each() keeps the order, optional() has a fallback, and inParts() loses nothing', async () => {
    assert.deepEqual(await each([3, 1, 2], (n) => pause(n).then(() => n)), [3, 1, 2]);
    assert.equal(await optional(Promise.reject(new Error()), 'fallback'), 'fallback');
    assert.deepEqual(inParts([1, 2, 3], 2), [[1, 2], [3]]);
});

test('every field that the hosts know is reserved, for reading and writing', () => {
    const fields = [...source('model/image_fields.c').matchAll(/\{NAME\("(\w+)"\)/g)].map(([, name]) => name);
    assert.ok(fields.length > 20);
    const others = source('image/fields.c').matchAll(/"(\w+)", \.class = FIELD_RESERVED/g);
    fields.push(...[...others].map(([, name]) => name));
    assert.deepEqual(
        fields.filter((name) => !isReserved(name)),
        [],
    );
    assert.deepEqual(propertiesOf({ owner: 'a', os_glance_x: 'b', os_distro: 'c' }), [['os_distro', 'c']]);
});

test('a copy leaves out the same properties as that of the command', () => {
    const list = /names\[\] = \{([^}]*)\}/.exec(source('cli/image/cmd_copy.c'))[1];
    assert.deepEqual(
        NOT_COPIED,
        [...list.matchAll(/"(\w+)"/g)].map(([, name]) => name),
    );
    const image = { name: 'a', image_type: 'backup', tessera_data_is: 'x', 'owner_specified.a': 'x', os_distro: 'c' };
    assert.deepEqual(copiedProperties(image), [['os_distro', 'c']]);
});

test('of several pasted checksums, that of the file counts', () => {
    const [a, b, url] = ['a'.repeat(64), 'b'.repeat(64), 'https://example.org/x/my%20disk.img?key=1'];
    for (const pasted of [
        `${a}  disk.img ${b} *my disk.img`,
        `${b}  ./my disk.img\n${a}  my disk.img.xz`,
        `SHA256 (disk.img) = ${a} SHA256 (my disk.img) = ${b}`,
        `${b}  renamed.img`,
    ]) {
        assert.deepEqual(checksumFor(url, pasted), { checksum: b });
    }
    assert.throws(() => checksumFor(url, `${a}  one ${b}  two`), /None of the 2 checksums is for “my disk.img”/);
    assert.deepEqual(checksumFor(url, ` sha256:${a} `), { checksum: `sha256:${a}` });
    assert.deepEqual(checksumFor(url, 'https://example.org/SUMS'), { checksum_url: 'https://example.org/SUMS' });
    assert.deepEqual(checksumFor(url, ' '), {});
});

test('only a reply that names the lack of a leader is blamed on the quorum', () => {
    assert.doesNotMatch(refusal(503, { error: { message: 'The identity service does not answer.' } }).help, /quorum/);
    assert.match(refusal(503, { error: { message: 'No leader.', reason: 'no_leader' } }).help, /quorum/);
    assert.match(refusal(415, { error: { message: 'Cut off.', reason: 'incomplete' } }).help, /incomplete/);
    assert.match(failure({ status: 413, text: '<html>', headers: new Map() }).message, /proxy/);
});

test('a refused login shows the cause that Keystone names', async () => {
    const said = (body, way = 'password') => loginFailure(refusal(401, body), way).message;
    assert.match(said({ error: { message: 'The request you have made requires authentication.' } }), /is wrong/);
    const expired = { error: { message: 'The password is expired and needs to be changed for user: 1.' } };
    assert.match(said(expired), /expired/);
    assert.match(loginFailure(refusal(401, expired), 'password').help, /Change it/);
    assert.match(
        said({ receipt: {}, required_auth_methods: [['password', 'totp']] }),
        /second factor \(password and totp/,
    );
    await assert.rejects(ifTaken('user', 'ann')(refusal(409, {})), /already a user named “ann”/);
});

test('the advice that the page rewords is still that of the hosts', () => {
    const files = ['archive/verdict.c', 'inspect/nova.c', 'image/import/data.c', 'cluster/members/host_ops.c'];
    const texts = files.map(source).join().replaceAll('\\"', '"');
    assert.deepEqual(
        PAGE_WORDS.filter(([theirs]) => !texts.includes(theirs)),
        [],
    );
    const said = inPageWords(PAGE_WORDS.map(([theirs]) => theirs).join());
    assert.doesNotMatch(said.replaceAll('“tessera host remove” with --lose-images', ''), /--|checksum_url|tessera/);
});

test('projects of one name differ by their domains, and can be named so', () => {
    const projects = [
        { id: '1', name: 'web', domain_id: 'default', domain_name: 'Default' },
        { id: '2', name: 'Web', domain_id: 'a1' },
        { id: '3', name: 'db', domain_id: 'a1' },
    ];
    assert.deepEqual(
        withLabels(projects).map((p) => p.label),
        ['Default / web', 'a1 / Web', 'db'],
    );
    const called = (typed) =>
        projectsCalled(typed, projects)
            .map((p) => p.id)
            .join();
    assert.deepEqual(['WEB', 'default/web', 'a1 / Web', '3', 'x'].map(called), ['1,2', '1', '2', '3', '']);
});

test('a file is the same only if that is certain, or if nothing suggests another', () => {
    const large = { name: 'a', size: 2 ** 30, modified: 1, sample: 's' };
    const verdicts = [{}, { sample: 't' }, { name: 'b' }, { modified: 2 }].map((c) =>
        compareMarks(large, { ...large, ...c }),
    );
    assert.deepEqual(verdicts, ['same', 'other', 'unsure', 'unsure']);
    assert.equal(compareMarks({ ...large, size: 9 }, { ...large, size: 9, name: 'b' }), 'same');
    assert.deepEqual(samplesOf(9), [[0, 9]]);
    assert.deepEqual([samplesOf(2 ** 40)[0][0], samplesOf(2 ** 40).at(-1)[1]], [0, 2 ** 40]);
});

test('no secret of a URL is stored', () => {
    assert.equal(withoutSecret('https://ann:p@ss@example.org/a@b.ova?signature=1'), 'https://example.org/a@b.ova');
});

test('a new version must state each setting in which the listed one differs from Nova’s default', () => {
    const unstated = (listed, next) => unstatedSettings(listed, next).map(({ key }) => key);
    const listed = { hw_firmware_type: 'uefi', hw_disk_bus: 'sata', architecture: 'aarch64' };
    assert.deepEqual(unstated(listed, {}), Object.keys(listed));
    assert.deepEqual(unstated(listed, { hw_firmware_type: 'bios', hw_architecture: 'x86_64' }), ['hw_disk_bus']);
    assert.deepEqual(unstated({ hw_firmware_type: 'BIOS', hw_disk_bus: 'virtio', architecture: 'amd64' }, {}), []);
    assert.ok(isDescribed({ tessera_import_notes: 'Set: hw_disk_bus=sata.' }));
    assert.ok(!isDescribed({ tessera_import_notes: 'Changed: the header of the VMDK.' }));
});

test('a short word is not found inside an ID', () => {
    const text = searchable(['Web', '5e3a1c70-41aa-4c1e-9a77-0c2fdb018a41', 'f'.repeat(10) + 'db01' + 'f'.repeat(18)]);
    assert.deepEqual(
        ['web', 'db01', '018a41', '5e3a1c'].map((word) => hasWord(text, word)),
        [true, false, true, true],
    );
});

test('the end of an ID is found as the page prints it', () => {
    const image = { id: '5e3a1c70-41aa-4c1e-9a77-0c2fdb018a41' };
    const found = wordsOf(`web ${endOfId(image)}`).map((word) => hasWord(searchable(['Web', image.id]), word));
    assert.deepEqual(found, [true, true]);
});

test('each script imports a name from the module that exports it', () => {
    // The scripts of the first screen are joined, which hides such a mistake.
    const scripts = readdirSync(new URL('../../src/ui', import.meta.url)).filter((name) => name.endsWith('.js'));
    const exports = (module, name) =>
        RegExp(`export ?(\\{[^}]*\\b|(async )?(const|let|class|function\\*?) )${name}\\b`).test(source(`ui/${module}`));
    const importsOf = (script) => [...source(`ui/${script}`).matchAll(/^import \{([^}]*)\} from '\.\/(.*)';/gm)];
    const lacking = ([, names, module]) => names.match(/(?<=(^|,)\s*)\w+/g).filter((name) => !exports(module, name));
    const wrong = scripts.flatMap((script) => importsOf(script).flatMap(lacking).map((name) => [script, name]));
    assert.deepEqual(wrong, []);
});

test('sizes and times', () => {
    assert.deepEqual([bytes(999), of(9.3 * 2 ** 20, 10 * 2 ** 20)], ['999 B', '9.3 of 10 MiB']);
    assert.deepEqual([count(1200, 'image'), span(7 * 86400)], ['1,200 images', '7 days']);
});

test('the pasted lines add the CA to those that the client trusts, once', (t) => {
    const HOME = mkdtempSync(`${tmpdir()}/tessera-ui-`);
    t.after(() => rmSync(HOME, { recursive: true }));
    const pem = (name) => `-----BEGIN CERTIFICATE-----\n${name}\n-----END CERTIFICATE-----`;
    mkdirSync(`${HOME}/Downloads`);
    writeFileSync(`${HOME}/Downloads/tessera-ca.pem`, pem('TESSERA-CA'));
    writeFileSync(`${HOME}/a company.pem`, pem('COMPANY-CA'));
    const login = { auth: 'https://keystone', region: 'r', user: { name: 'ann', domain: { name: 'd' } } };
    const lines = shLogin(login, 'joined').join('\n').replace('@UNSET@', ''); // the build fills that in
    const options = { input: 'a\nb\n', env: { HOME, PATH: env.PATH, OS_CACERT: `${HOME}/a company.pem` } };
    const trusted = execFileSync('bash', ['-uc', `${lines}\n${lines}\ncat "$OS_CACERT"`], options).toString();
    assert.deepEqual(trusted.match(/^\w+-CA$/gm), ['COMPANY-CA', 'TESSERA-CA']);
});

test('a name is ambiguous if two images of one owner have it', () => {
    const image = (id, name, owner = 'web') => ({ id, name, owner });
    assert.deepEqual(ambiguousNames([image(1, 'app'), image(2, 'db')], [image(3, 'app')]), ['app']);
    assert.deepEqual(ambiguousNames([image(1, 'app'), image(2, 'app')], []), ['app']);
    assert.deepEqual(ambiguousNames([image(1, 'app')], [image(1, 'app'), image(2, 'app', 'shop')]), []);
    assert.deepEqual(ambiguousNames([image(1, 'app')], [image(2, 'db'), image(3, 'db')]), []);
});
