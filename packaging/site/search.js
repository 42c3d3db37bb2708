// Searches the sections of all pages for the parameter q of the URL, and lists the best.
"use strict";

const mostResults = 20;
const fillers = new Set(("a about an and any are as at be by can could did do does for from get has have how i if in " +
  "into is it its leeward make me mean much my need of on or our possible s setup should so some that the their " +
  "there this to use using want was way we what when where which who why will with would you your").split(" "));

// Most readers want to know what to do, so these folders count for less.
const folderWeights = {reference: 0.85, internals: 0.7};

// Each further section of a page counts for less by this factor, so that the first results show several pages.
const repeatWeight = 0.85;

// A section with more different words than this counts for less, because it matches many questions by chance.
const usualSize = 80;

// People write these in several ways.
const spellings = [
  [/\b(health|name|load|split)(check|server|balanc|brain|horizon)/g, "$1 $2"],
  [/\bdata ?cent(er|re)/g, "colo"],
  [/\b(fail|back|set|roll|web|down|geo)(?:s|ed|ing)?[ -](over|back|up|site|time|dns)\b/g, "$1$2"],
  [/\b(log|sign)[ -]in\b/g, "login"],
  [/\blet['’]?s ?encrypt/g, "letsencrypt"],
  [/\bturn(s|ed|ing)? on\b/g, "enable"],
  [/\bturn(s|ed|ing)? off\b/g, "disable"],
  [/\bcan['’]?t\b|\bcannot\b|\bwon['’]t\b|n['’]t\b/g, " not"],
];

// stem removes common endings, so that "checks" finds "checking", and "logging" finds "logs".
function stem(word) {
  if (word.length <= 3) {
    return word;
  }
  return word.replace(/ie[sd]$/, "y").replace(/(?<![su])s$/, "").replace(/(?<=.....)ly$/, "")
    .replace(/(?<=..)([gmnpt])\1(ing|ed)$/, "$1").replace(/(?<=...)(ing|ed|e)$/, "");
}

// The words of a line mean the same to a reader. The first is the one that the manual prefers.
const synonyms = new Map([
  "address ip",
  "alert alarm notification notify",
  "allowlist whitelist",
  "automatic auto",
  "certificate cert ssl",
  "change modify",
  "client visitor",
  "configuration config configure conf",
  "console gui ui webui",
  "create generate",
  "database db",
  "dyndns ddns",
  "failover switchover",
  "install installation",
  "kubernetes k8s",
  "licence license",
  "lost lose",
  "mail email",
  "memory ram",
  "migrate migration",
  "nearest closest",
  "primary master",
  "remove delete",
  "secondary slave",
  "site website",
  "setting option",
  "several multiple",
  "test verify validate",
  "undo revert rollback",
].flatMap(line => line.split(" ").map(stem).map((word, _, all) => [word, all[0]])));

// spelled returns the words of a text in lower case, each in one spelling.
function spelled(text) {
  const plain = spellings.reduce((result, [from, to]) => result.replace(from, to), text.toLowerCase());
  return plain.match(/[\p{L}\p{N}]+/gu) ?? [];
}

function term(word) {
  const stemmed = stem(word);
  return synonyms.get(stemmed) ?? stemmed;
}

function words(text) {
  return spelled(text).map(term);
}

// tellingWords leaves out the fillers, unless the text has nothing else.
function tellingWords(text) {
  const telling = spelled(text).filter(word => !fillers.has(word));
  return telling.length ? telling.map(term) : words(text);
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
    const url = `${page.url}#${element.id}`;
    const headings = [heading, ...heading.split(": "), ...otherTitles[url]?.split(";") ?? []].map(tellingWords);
    sections.push({url, title, headings, passages: []});
  }

  const pageWords = new Set();
  for (const section of sections) {
    const inText = section.passages.flatMap(passage => passage.words);
    section.words = new Set([...words(section.title), ...section.headings.flat(), ...inText]);
    section.words.forEach(word => pageWords.add(word));
    section.pageWords = pageWords;
  }
  return sections;
}

const sections = pages.flatMap(sectionsOf);

// rarities returns a weight for each word of the query: the fewer sections have it, the more it says.
function rarities(query) {
  return new Map(tellingWords(query).map(word => {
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

  // A heading counts most if it has all words of the query, and no others.
  const all = sum(() => true);
  const title = words(section.title);
  const rateHeading = heading => {
    const matched = sum(word => heading.includes(word));
    const shareOfHeading = heading.filter(word => weights.has(word)).length / heading.length;
    const fit = Math.sqrt(shareOfHeading) * matched / all;
    return sum(word => heading.includes(word) || title.includes(word)) + 3 * fit * matched;
  };

  const found = sum(word => section.words.has(word));
  const inText = (found + best.score) * Math.min(1, usualSize / section.words.size) ** 0.25;
  const inAnyHeading = sum(word => section.headings.some(heading => heading.includes(word)));
  const inTitle = Math.max(...section.headings.map(rateHeading)) + inAnyHeading / 2;

  // A section counts for less if it lacks words of the query, above all if the rest of its page lacks them too.
  const completeness = Math.sqrt((found + sum(word => section.pageWords.has(word))) / (2 * all));
  const folderWeight = folderWeights[section.url.split("/")[0]] ?? 1;
  return {section, quote: best.text, score: (inText + inTitle) * completeness * folderWeight};
}

// ranked returns the results with the best first.
function ranked(results) {
  const byScore = (a, b) => b.score - a.score;
  const pageWeights = new Map();
  return results.sort(byScore).map(result => {
    const page = result.section.url.split("#")[0];
    const weight = pageWeights.get(page) ?? 1;
    pageWeights.set(page, weight * repeatWeight);
    return {...result, score: result.score * weight};
  }).sort(byScore);
}

function show({section, quote}, weights) {
  const link = Object.assign(document.createElement("a"), {href: section.url, textContent: section.title});
  const folder = Object.assign(document.createElement("small"), {textContent: section.url.split("/")[0]});

  const text = document.createElement("p");
  for (const part of quote.split(/([\p{L}\p{N}]+)/u)) {
    const found = words(part).some(word => weights.has(word));
    text.append(found ? Object.assign(document.createElement("mark"), {textContent: part}) : part);
  }

  const item = document.createElement("li");
  item.append(link, " ", folder, text);
  document.getElementById("results").append(item);
}

function search(query) {
  const weights = rarities(query);
  const results = sections.map(section => rate(section, query, weights)).filter(result => result.score > 0);
  ranked(results).slice(0, mostResults).forEach(result => show(result, weights));

  document.querySelector("input[name=q]").value = query;
  document.getElementById("summary").textContent =
    results.length ? `The best matches for “${query}”:` : query ? `No page has “${query}”.` : "Type what you look for.";
}

search(new URLSearchParams(location.search).get("q")?.trim() ?? "");
