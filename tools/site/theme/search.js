// Searches the SECTIONS that hooks.py writes. Lunr scores the words, and exact titles and phrases count more.
const RESULTS_MAX = 40;
const FIELD_WEIGHTS = { title: 3, page: 1, text: 1 };
const BACKGROUND_WEIGHT = 0.2; // of the design pages and the changelog
const OPENING_WEIGHT = 1.3; // of a page's first section, which has the usual case
const EXACT_WEIGHTS = { title: 40, term: 20, text: 2 }; // by where the whole query stands
const input = document.querySelector("#search");
const results = document.querySelector("#results");
let index;

const wordsOf = (text) => text.toLowerCase().match(/\w+/g) ?? [];
const phraseOf = (text) => ` ${wordsOf(text).join(" ")} `;
// A name such as delete_delay is also found by its parts.
const withParts = (word) => (word.includes("_") ? [word, ...word.split("_").filter(Boolean)] : [word]);

// Porter's stemmer cuts "added" and "adding" to "ad", but leaves "add".
const mendStem = (token) => token.update((stem) => (stem === "ad" ? "add" : stem));
lunr.Pipeline.registerFunction(mendStem, "mendStem");

function buildIndex() {
  return lunr((builder) => {
    builder.searchPipeline.before(lunr.stemmer, lunr.stopWordFilter);
    builder.pipeline.add(mendStem);
    builder.searchPipeline.add(mendStem);
    builder.b(0.4); // with the default, the reference's short sections push out the pages that explain a task
    for (const [field, boost] of Object.entries(FIELD_WEIGHTS)) {
      builder.field(field, { boost, extractor: (section) => wordsOf(section[field]).flatMap(withParts) });
    }
    SECTIONS.forEach((section, id) => builder.add({ ...section, id }));
  });
}

// A single plain word is too common to count outside a title.
function exactness(section, phrase) {
  if (phraseOf(section.title) === phrase || (section.first && phraseOf(section.page) === phrase)) return EXACT_WEIGHTS.title;
  if (!/[ _]/.test(phrase.trim())) return 1;
  if (section.terms.some((term) => phraseOf(term) === phrase)) return EXACT_WEIGHTS.term;
  return phraseOf(`${section.title} ${section.text}`).includes(phrase) ? EXACT_WEIGHTS.text : 1;
}

// A word that the manual lacks may be unfinished or mistyped.
function matchesOf(stem) {
  for (const options of [{}, { wildcard: lunr.Query.wildcard.TRAILING }, { editDistance: stem.length > 4 ? 1 : 0 }]) {
    const matches = index.query((query) => query.term(stem, { ...options, usePipeline: false }));
    if (matches.length > 0) return matches;
  }
  return [];
}

const inTitle = (match) => Object.values(match.matchData.metadata).some((fields) => fields.title);

function rank(stems, phrase) {
  const matches = SECTIONS.map(() => []);
  for (const match of stems.flatMap(matchesOf)) matches[match.ref].push(match);
  const weigh = (section, id) => {
    if (matches[id].length === 0) return [];
    // Lunr gives almost no weight to a word as common as "host", so the number of words that match counts, too.
    const count = matches[id].length + matches[id].filter(inTitle).length / 2;
    const words = count * matches[id].reduce((sum, match) => sum + match.score, 0);
    const place = (section.background ? BACKGROUND_WEIGHT : 1) * (section.first ? OPENING_WEIGHT : 1);
    return { section, score: words * place * exactness(section, phrase) };
  };
  return SECTIONS.flatMap(weigh).sort((a, b) => b.score - a.score).map((match) => match.section);
}

function element(tag, properties) {
  return Object.assign(document.createElement(tag), properties);
}

// The excerpt shows the first of the needles that the text has.
function describe({ url, page, title, text, first }, needles) {
  const at = needles.map((needle) => text.toLowerCase().indexOf(needle)).find((place) => place >= 0) ?? 0;
  const from = text.lastIndexOf(" ", at - 60) + 1;
  const to = from + 220;
  return [
    element("a", { href: `${document.body.dataset.root}/${url}`, textContent: first ? title : `${page}: ${title}` }),
    element("p", { textContent: `${from > 0 ? "…" : ""}${text.slice(from, to)}${to < text.length ? "…" : ""}` }),
  ];
}

function search() {
  index ??= buildIndex();
  const phrase = phraseOf(input.value);
  const stems = [...new Set(wordsOf(input.value).flatMap((word) => index.pipeline.runString(word)))];
  const found = rank(stems, phrase).slice(0, RESULTS_MAX);
  results.hidden = input.value.trim() === "";
  document.querySelector("article").hidden = !results.hidden;
  results.replaceChildren(
    element("h1", { textContent: found.length > 0 ? "Results" : "Nothing was found" }),
    ...found.flatMap((section) => describe(section, [phrase.trim(), ...stems])));
  scrollTo(0, 0);
}

input.addEventListener("input", search);
document.addEventListener("click", (event) => {
  if (event.target.closest("a")) {
    input.value = "";
    results.hidden = true;
    document.querySelector("article").hidden = false;
  }
});
