// The busiest actors and grains. Nodes measure them only while this page, or `quern top`, asks.

import { h } from './dom.js';
import { compact, count, percent } from './format.js';
import { stacks } from './stack.js';
import { card, choices, empty, facts, link, loaded, meter, muted, name, nodeLink, ownSwitch, panel, split, table, targetLink, titled } from './widgets.js';

const QUEUED_MAX = 10_000; // nodes count no further

const MEASURES = [
  { sort: 'cpu', title: 'CPU', field: 'cpu', format: percent },
  { sort: 'messages', title: 'Messages/s', field: 'messages_per_second', format: compact },
  { sort: 'queued', title: 'Queued', field: 'queued', format: (queued) => count(queued) + (queued >= QUEUED_MAX ? '+' : '') },
];

export function hotSpots(page) {
  const { sort = 'cpu', target, node } = page.fields;
  const list = loaded(page.query('top', { sort, limit: 30, without_own: !page.fields.own }), ({ spots }) => spots.length === 0
    ? empty('No actor or grain is busy.')
    : table(columns(page, spots, sort), spots, (spot) => ({ key: `${spot.node} ${spot.target}`, class: spot.target === target && spot.node === node && 'chosen' })));
  const order = choices(page, 'sort', MEASURES.map((measure) => [measure.sort, measure.title]));
  return split(
    card('Busiest actors and grains', h('div.switches', null, order, ownSwitch(page)), list,
      h('footer.muted', null, 'The figures are estimates from samples. CPU is the share of one worker.')),
    target && panel(target, page.href({ target: '', node: '' }),
      facts([['Target', targetLink(target, node)], ['Node', nodeLink(node)]]), stacks(page, target, node)));
}

function columns(page, spots, sort) {
  const measureColumn = ({ sort: own, title, field, format }) => {
    const most = Math.max(...spots.map((spot) => spot[field]));
    const cell = (spot) => [format(spot[field]), own === sort && meter(spot[field] / most, 'info')];
    return { title, class: own === sort ? 'number' : 'number minor', cell };
  };
  return [
    { title: 'Actor or grain', cell: ({ target, node, actor_class: type }) => link(page.href({ target, node }), titled(target, /^(\/.*)?\/\$/s.test(target) && type)) },
    { title: 'Class', class: 'minor', cell: (spot) => muted(name(spot.actor_class)) },
    { title: 'Node', class: 'minor', cell: (spot) => nodeLink(spot.node) },
    ...MEASURES.map(measureColumn),
  ];
}
