// Lists the sections that contain all words of the search. Matches in a heading come first.
const RESULTS_MAX = 40;
const input = document.querySelector("#search");
const results = document.querySelector("#results");
const pageTitles = new Map(SEARCH_INDEX.docs.map((doc) => [doc.location, doc.title]));
const sections = SEARCH_INDEX.docs.filter((doc) => doc.location.includes("#"));

function element(tag, properties) {
  return Object.assign(document.createElement(tag), properties);
}

function score(section, words) {
  const count = (text, word) => Math.min(text.toLowerCase().split(word).length - 1, 5);
  return words.reduce((all, word) => all * (10 * count(section.title, word) + count(section.text, word)), 1);
}

function describe(section, word) {
  const page = pageTitles.get(section.location.split("#")[0]);
  const from = Math.max(0, section.text.toLowerCase().indexOf(word) - 60);
  return [
    element("a", { href: `${document.body.dataset.root}/${section.location}`, textContent: `${page}: ${section.title}` }),
    element("p", { textContent: `${from > 0 ? "…" : ""}${section.text.slice(from, from + 220)}…` }),
  ];
}

function search() {
  const words = input.value.toLowerCase().split(/\s+/).filter(Boolean);
  results.hidden = words.length === 0;
  document.querySelector("article").hidden = !results.hidden;
  const found = sections.map((section) => ({ section, score: score(section, words) })).filter((match) => match.score > 0);
  found.sort((a, b) => b.score - a.score);
  results.replaceChildren(
    element("h1", { textContent: found.length > 0 ? "Results" : "No section has these words" }),
    ...found.slice(0, RESULTS_MAX).flatMap((match) => describe(match.section, words[0])));
}

input.addEventListener("input", search);
document.addEventListener("click", (event) => {
  if (event.target.closest("a")) {
    input.value = "";
    results.hidden = true;
    document.querySelector("article").hidden = false;
  }
});
