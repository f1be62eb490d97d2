// Words for sizes, numbers and times.

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** 597 MiB, 18.2 GiB. */
export function bytes(n) {
  let unit = 0;
  while (n >= 1000 && unit < UNITS.length - 1) {
    n /= 1024;
    unit++;
  }
  return `${n < 10 && unit > 0 ? n.toFixed(1) : n < 100 && unit > 2 ? n.toFixed(1) : Math.round(n)} ${UNITS[unit]}`;
}

/** "175 of 252 GiB". */
export function of(part, whole) {
  const [a, b] = [bytes(part).split(' '), bytes(whole)];
  return `${b.endsWith(` ${a[1]}`) ? a[0] : a.join(' ')} of ${b}`;
}

/** 12,345 */
export const number = (n) => `${n}`.replace(/\B(?=(\d{3})+$)/g, ',');
export const count = (n, one, many = one + 's') => `${number(n)} ${n === 1 ? one : many}`;

// Without Intl, whose first use takes longer than all else that the page does before it is drawn.
const MONTHS = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ');
const WEEKDAYS = 'Sun Mon Tue Wed Thu Fri Sat'.split(' ');
const clock = (...parts) => parts.map((n) => `${n}`.padStart(2, '0')).join(':');
const today = (t) => t.toDateString() === new Date().toDateString();

/** "today 09:41", "12 Dec", "12 Dec 2024". */
export function day(time) {
  const t = new Date(time);
  const year = t.getFullYear();
  return today(t)
    ? `today ${clock(t.getHours(), t.getMinutes())}`
    : `${t.getDate()} ${MONTHS[t.getMonth()]}${year === new Date().getFullYear() ? '' : ` ${year}`}`;
}

/** "14:02:17", or with the day when it was not today. */
export function moment(time) {
  const t = new Date(time);
  return today(t)
    ? clock(t.getHours(), t.getMinutes(), t.getSeconds())
    : `${day(t)} ${clock(t.getHours(), t.getMinutes())}`;
}

/** "today 09:41", "Tue 12 Dec 02:17": enough to tell one night's backup from another. */
export function dayAndHour(time) {
  const t = new Date(time);
  return today(t) ? day(t) : `${WEEKDAYS[t.getDay()]} ${moment(t)}`;
}

/** "40 s", "6 min", "3 h", "2 days". */
export function span(seconds) {
  const s = Math.max(0, Math.round(seconds));
  return s < 100
    ? `${s} s`
    : s < 5400
      ? `${Math.round(s / 60)} min`
      : s < 129600
        ? `${Math.round(s / 3600)} h`
        : `${Math.round(s / 86400)} days`;
}

export const cap = (text) => text.charAt(0).toUpperCase() + text.slice(1);

const UUID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|\b[0-9a-f]{32}\b/g;

/** What a search looks through: the words of these texts, and apart from them their IDs. */
export function searchable(texts) {
  const whole = texts.filter(Boolean).join('\n').toLowerCase();
  return { whole, words: whole.replace(UUID, '\n'), ids: whole.match(UUID) ?? [] };
}

/** The page prints the end of an ID after “…”. */
export const wordsOf = (typed) => typed.toLowerCase().split(/[\s…]+/).filter(Boolean);

/** Names such as "db01" occur by chance inside IDs. So a word must be long to match there, or be its start or end. */
export const hasWord = ({ whole, words, ids }, word) =>
  (word.length >= 8 ? whole : words).includes(word) ||
  (word.length >= 6 && ids.some((id) => id.startsWith(word) || id.endsWith(word)));
