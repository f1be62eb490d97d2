// What a user has pasted as the checksum of a URL: digits, lines of a list such as SHA256SUMS, or the URL of a list.
import { decoded } from './address.js';
import { Failure } from './failure.js';

const DIGEST = /\b((?:\w+:)?[\da-f]{32,})\b/i;

/** [{digest, name}] of lines such as "DIGEST  NAME" or "SHA256 (NAME) = DIGEST". A field has joined them into one. */
function linesOf(text) {
  const parts = text.split(DIGEST); // the digests are at the odd places
  const lines = [];
  for (let n = 1; n < parts.length; n += 2) {
    const name = /\((.+)\) ?= ?$/.exec(parts[n - 1])?.[1] ?? parts[n + 1].trim().replace(/^\*/, '');
    lines.push({ digest: parts[n], name: name.replace(/^.*\//, '') });
  }
  return lines;
}

export const fileNameOf = (url) => decoded(url.trim().split(/[?#]/)[0].replace(/^.*\//, ''));

/** The members of an import's `method` that check the file at that URL. */
export function checksumFor(url, pasted) {
  const text = pasted.trim();
  if (!text || /^https?:\/\//i.test(text)) {
    return text ? { checksum_url: text } : {};
  }
  const lines = linesOf(text);
  if (lines.length < 2) {
    return { checksum: lines[0]?.digest ?? text };
  }
  const file = fileNameOf(url);
  const line = lines.find(({ name }) => name === file || name.startsWith(`${file} #`) || name.startsWith(`${file} --`));
  if (!line) {
    throw new Failure(`None of the ${lines.length} checksums is for “${file}”.`, { help: 'Paste only the right one.' });
  }
  return { checksum: line.digest };
}
