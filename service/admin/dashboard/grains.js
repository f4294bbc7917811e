// Active grains per kind and node, a list of them, and one grain with its place and its stored state.

import { h } from './dom.js';
import { byName, count, duration } from './format.js';
import { stacks } from './stack.js';
import { storedState } from './state.js';
import { badge, card, empty, facts, link, loaded, muted, name, nodeLink, pager, panel, search, spaceHint, split, table, unpadded } from './widgets.js';

export function grains(page) {
  const { kind, node, target } = page.fields;
  const finder = search({
    label: 'Kind and key of a grain', placeholder: 'kind/key', value: target, button: 'Why here?',
    submit: (text) => page.go({ target: unpadded(text) }),
  });
  return split([
    card('Active grains by kind and node', finder, loaded(page.query('kinds', { limit: 200, whole: 'kinds' }), (answer) => heatMap(page, answer))),
    (kind || node) && list(page),
  ], target && details(page, target));
}

function heatMap(page, answer) {
  const cells = answer.kinds.filter((cell) => cell.of_grains);
  if (cells.length === 0) return empty('No node hosts a kind of grains.');
  const rows = new Map(); // by kind: the active grains by node
  for (const { kind, node, active } of cells) rows.set(kind, (rows.get(kind) ?? new Map()).set(node, active));
  const listing = (kind, node) => page.href({ kind, node, prefix: '', after: '' });
  const nodeColumn = (node) => ({ title: node.split(/(?<=\/)/).map((part) => h('div', null, part)), class: 'heat', cell: ([kind, byNode]) => {
    if (!byNode.has(node)) return h('span.muted', { title: 'This node does not host the kind' }, '–');
    const share = byNode.get(node) / Math.max(1, ...byNode.values());
    return h('a', { href: listing(kind, node), style: { '--share': share } }, count(byNode.get(node)));
  } });
  const columns = [
    { title: 'Kind', cell: ([kind]) => link(listing(kind, ''), name(kind)) },
    { title: 'Total', class: 'number', cell: ([, byNode]) => h('b', null, count([...byNode.values()].reduce((a, b) => a + b))) },
    ...[...new Set(cells.map((cell) => cell.node))].sort(byName).map(nodeColumn),
  ];
  return [
    table(columns, [...rows], ([kind]) => ({ key: kind, class: kind === page.fields.kind && 'chosen' })),
    h('footer.muted', null, answer.next ? 'There are more kinds than this table shows.' : 'Choose a kind or a cell to list its grains.'),
  ];
}

function list(page) {
  const { kind, node, prefix, after, target } = page.fields;
  const targetOf = (grain) => `${grain.kind}/${grain.key}`;
  const columns = [
    { title: 'Grain', cell: (grain) => link(page.href({ target: targetOf(grain) }), name(targetOf(grain))) },
    { title: 'Node', cell: (grain) => nodeLink(grain.node) },
    { title: 'State', class: 'minor', cell: (grain) => badge(grain.state, grain.state === 'active' ? 'good' : 'warn') },
    { title: 'Queued', class: 'number', cell: (grain) => count(grain.queued) },
    { title: 'Idle', class: 'number minor', cell: (grain) => duration(grain.idle_ms) },
    { title: 'Active for', class: 'number minor', cell: (grain) => duration(grain.active_for_ms) },
  ];
  const filter = kind && search({
    label: 'Beginning of the key', placeholder: 'key begins with', value: prefix, button: 'Filter',
    submit: (text) => page.go({ prefix: text, after: '' }),
  });
  return card(['Grains', kind && `of ${kind}`, node && `on ${node}`].filter(Boolean).join(' '), filter,
    loaded(page.query('grains', { kind, node, key_prefix: prefix, after }), (answer) => [
      answer.grains.length === 0 ? empty('No such grain is active.')
        : table(columns, answer.grains, (grain) => ({ key: `${grain.node} ${targetOf(grain)}`, class: targetOf(grain) === target && 'chosen' })),
      pager(page, answer.next),
    ]));
}

function details(page, target) {
  return panel(target, page.href({ target: '' }), spaceHint(page, target), loaded(page.query('explain', { target }), (answer) => [
    facts([
      ['State', answer.active ? badge('active', 'good') : badge('not active')],
      ['Node', nodeLink(answer.node)],
      ['Epoch', answer.active && answer.epoch],
      [answer.active ? 'Why here' : 'Why', answer.why],
      ['Next activation', answer.next_node !== answer.node && nodeLink(answer.next_node)],
      ['Candidates', answer.candidates.length > 0 ? answer.candidates.map((node) => h('div', null, nodeLink(node))) : muted('none')],
    ]),
    answer.active && stacks(page, target, answer.node),
  ]), storedState(page, target));
}
