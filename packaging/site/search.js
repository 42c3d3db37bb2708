// Searches the sections of all pages for the parameter q of the URL, and lists the best.
"use strict";

const mostResults = 20;
const fillers = new Set(("a an and are be can do does for from how i if in is it me my of on or that the this to " +
  "what when where which why with").split(" "));

// Most readers want to know what to do, so these folders count for less.
const folderWeights = {reference: 0.85, internals: 0.6};

// stem removes common endings, so that "checks" finds "checking".
function stem(word) {
  return word.length > 3 ? word.replace(/(?<![su])s$/, "").replace(/(?<=...)(ing|ed|e)$/, "") : word;
}

// Readers write these as one word, and the manual as two.
const compounds = /\b(health)(check)/g;

function words(text) {
  return (text.toLowerCase().replace(compounds, "$1 $2").match(/[\p{L}\p{N}]+/gu) ?? []).map(stem);
}

// passagesOf splits an element into the parts that a result can quote: rows, items, or the whole.
function passagesOf(element) {
  const parts = [...element.querySelectorAll("tbody tr, li")];
  return (parts.length ? parts : [element]).map(part => {
    const text = part.cells ? [...part.cells].map(cell => cell.textContent).join(" · ") : part.textContent;
    return {text, words: words(text)};
  });
}

function sectionsOf(page) {
  const sections = [];
  for (const element of new DOMParser().parseFromString(page.html, "text/html").body.children) {
    if (!/^H\d$/.test(element.tagName)) {
      sections.at(-1).passages.push(...passagesOf(element));
      continue;
    }

    const heading = element.textContent.replace(/#$/, "");
    const title = sections.length ? `${sections[0].title} › ${heading}` : heading;
    sections.push({url: `${page.url}#${element.id}`, title, heading: words(heading), passages: []});
  }

  for (const section of sections) {
    section.words = new Set([...words(section.title), ...section.passages.flatMap(passage => passage.words)]);
  }
  return sections;
}

// rarities returns a weight for each word of the query: the fewer sections have it, the more it says.
function rarities(query, sections) {
  const telling = query.toLowerCase().split(/\s+/).filter(word => !fillers.has(word));
  return new Map(words(telling.join(" ") || query).map(word => {
    const count = sections.filter(section => section.words.has(word)).length;
    return [word, Math.log(1 + sections.length / (1 + count))];
  }));
}

// rate scores a section, and finds its best passage. Words count more in a title, within one passage, and in the
// order of the query, as when a message was pasted.
function rate(section, query, weights) {
  const sum = has => [...weights].reduce((total, [word, weight]) => total + (has(word) ? weight : 0), 0);
  const asked = words(query);
  const pairs = asked.slice(1).map((word, i) => [asked[i], word]);

  const ratePassage = passage => {
    const text = ` ${passage.words.join(" ")} `;
    const inOrder = pairs.filter(pair => text.includes(` ${pair.join(" ")} `)).flat();
    return sum(word => passage.words.includes(word)) + sum(word => inOrder.includes(word));
  };
  const best = section.passages.map(passage => ({text: passage.text, score: ratePassage(passage)}))
    .reduce((a, b) => (b.score > a.score ? b : a), {text: section.passages[0]?.text ?? "", score: 0});

  const title = words(section.title);
  const score = sum(word => section.words.has(word)) + best.score +
    sum(word => title.includes(word)) + sum(word => section.heading.includes(word));
  return {section, quote: best.text, score: score * (folderWeights[section.url.split("/")[0]] ?? 1)};
}

function show({section, quote}, weights) {
  const link = Object.assign(document.createElement("a"), {href: section.url, textContent: section.title});
  const folder = Object.assign(document.createElement("small"), {textContent: section.url.split("/")[0]});

  const text = document.createElement("p");
  for (const part of quote.split(/([\p{L}\p{N}]+)/u)) {
    const found = weights.has(stem(part.toLowerCase()));
    text.append(found ? Object.assign(document.createElement("mark"), {textContent: part}) : part);
  }

  const item = document.createElement("li");
  item.append(link, " ", folder, text);
  document.getElementById("results").append(item);
}

function search(query) {
  const sections = pages.flatMap(sectionsOf);
  const weights = rarities(query, sections);
  const results = sections.map(section => rate(section, query, weights)).filter(result => result.score > 0);
  results.sort((a, b) => b.score - a.score).slice(0, mostResults).forEach(result => show(result, weights));

  document.querySelector("input[name=q]").value = query;
  document.getElementById("summary").textContent =
    results.length ? `The best matches for “${query}”:` : query ? `No page has “${query}”.` : "Type what you look for.";
}

search(new URLSearchParams(location.search).get("q")?.trim() ?? "");
