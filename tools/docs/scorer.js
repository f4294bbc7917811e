// Ranks the results of a search. The numbers are Sphinx's own; score() puts `quern::Ref::Ask` first for "Ask" and "Ref::Ask".
var Scorer = {
  objNameMatch: 11,
  objPartialMatch: 6,
  objPrio: {0: 15, 1: 0, 2: -5},
  objPrioDefault: 0,
  title: 15,
  partialTitle: 7,
  term: 5,
  partialTerm: 2,
  score: ([, title, , , score]) => {
    const query = (new URLSearchParams(location.search).get("q") ?? "").trim().replace(/\(\)$/, "");
    if (title.endsWith("::" + query) || title.endsWith("/" + query)) return score + 100;
    return title.toLowerCase().endsWith("::" + query.toLowerCase()) ? score + 6 : score;
  },
};
