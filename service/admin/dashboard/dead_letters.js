// Recent dead letters by reason, each with the advice of the node.

import { h } from './dom.js';
import { byName, count, duration, words } from './format.js';
import { card, empty, loaded, muted, name, nodeLink, table } from './widgets.js';

const COLUMNS = [
  { title: 'Message', cell: (group) => name(group.message) },
  { title: 'Latest', class: 'wide', cell: (group) => [
    muted('to '), name(group.target), group.sender && [muted(' from '), name(group.sender)], h('p.muted', null, group.why),
  ] },
  { title: 'Node', class: 'minor', cell: (group) => nodeLink(group.node) },
  { title: 'Age', class: 'number minor', cell: (group) => duration(group.age_ms) },
  { title: 'Count', class: 'number', cell: (group) => h('b', null, count(group.count)) },
];

const keyOf = (group) => `${group.message} ${group.node}`;

export function deadLetters(page) {
  return loaded(page.query('dead-letters', { limit: 200 }), ({ groups, total }) => {
    if (total === 0 && groups.length === 0) return h('div.card', null, empty('No message has become a dead letter since the running nodes started.'));
    // The order is by name, because rows in the order of their age would change places at each poll.
    const sorted = [...groups].sort((a, b) => byName(keyOf(a), keyOf(b)));
    const reasons = [...new Set(groups.map((group) => group.reason))].sort();
    return [
      h('p.summary', null, h('b', null, count(total)), ` since the running nodes started. They still keep the ${count(sum(groups))} below.`),
      reasons.map((reason) => reasonCard(reason, sorted.filter((group) => group.reason === reason))),
    ];
  });
}

const sum = (groups) => groups.reduce((total, group) => total + group.count, 0);

function reasonCard(reason, groups) {
  return card(words(reason).replace(/^./, (first) => first.toUpperCase()), muted(groups[0].advice),
    table(COLUMNS, groups, (group) => ({ key: keyOf(group) })));
}
