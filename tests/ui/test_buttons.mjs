// No script of the page makes a button or a form of its own, which would lack the guards of button.js.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import test from 'node:test';

const FOLDER = new URL('../../src/ui/', import.meta.url);

const BYPASSES = [
  /<(button|form)\b/,
  /createElement\(.(button|form)\b/,
  /(type|role)=.?(submit|button)\b/,
  /@(submit|dblclick|mouseup|pointerup)=/,
  /\bon(click|submit)\b/,
  /addEventListener\(\s*.(click|submit)\b/,
  // A box and the dots of a menu only change what is shown.
  /^(?!.*(type="checkbox"|<summary)).*@click=(?!\$\{onPress\()/,
];

const bypasses = (line) => BYPASSES.some((pattern) => pattern.test(line));

test('each way around button.js is noticed', () => {
  const ways = ['<button class="btn">', '<form>', "createElement('button')", '<input type="submit">',
    '<a role="button">', '<span @click=${run}>', 'link.onclick = run', "row.addEventListener('click', run)"];
  assert.deepEqual(ways.filter((line) => !bypasses(line)), []);
  assert.ok(!bypasses('<th @click=${onPress(run)}>'));
});

test('all buttons and forms are made by button.js', () => {
  const own = (name) => /\.(js|html)$/.test(name) && !['button.js', 'lit-html.js'].includes(name);
  const found = readdirSync(FOLDER)
    .filter(own)
    .flatMap((name) =>
      readFileSync(new URL(name, FOLDER), 'utf8')
        .split('\n')
        .flatMap((line, n) => (bypasses(line) ? [`${name}:${n + 1}`] : [])),
    );
  assert.deepEqual(found, []);
});
