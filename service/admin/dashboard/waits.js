// The handlers that wait, as a graph with its cycles in red, and as a list.

import { h } from './dom.js';
import { count, duration } from './format.js';
import { stacks } from './stack.js';
import { layOut } from './wait_graph.js';
import { badge, card, choices, empty, facts, icon, link, loaded, muted, name, nodeLink, panel, split, table, targetLink, titled } from './widgets.js';

const GRAPH_WAITS_MAX = 24;
const THRESHOLDS = [['1000', 'Over 1 s'], ['100', 'Over 100 ms'], ['0', 'All']];

// The grid of the graph, in pixels.
const BOX = { width: 168, height: 46 };
const STEP = { x: 252, y: 80 };
const TOP = 34; // leaves room for the arrow that closes a cycle

export function waits(page) {
  const { min_ms: minMs = THRESHOLDS[0][0], target, node } = page.fields;
  const result = page.query('waits', { min_ms: minMs, limit: 100 });
  const graph = loaded(result, (answer) => {
    const layout = layOut(answer.waits.slice(0, GRAPH_WAITS_MAX));
    if (layout.edges.length === 0) return empty(answer.waits.length === 0 ? 'No handler has waited this long.' : 'No handler waits for an ask.');
    return [picture(page, layout), answer.waits.length > GRAPH_WAITS_MAX && h('footer.muted', null, `The graph has the first ${GRAPH_WAITS_MAX} waits of the list.`)];
  });
  return split([
    result.answer?.cycles.map(cycle),
    card('Wait-for graph', choices(page, 'min_ms', THRESHOLDS), graph),
    result.answer?.waits.length > 0 && list(page, result.answer),
  ], target && panel(target, page.href({ target: '', node: '' }),
    facts([['Target', targetLink(target, node)], ['Node', nodeLink(node)]]), stacks(page, target, node)));
}

function cycle({ targets }) {
  return h('div.notice.bad', null, icon('bad'), h('div', null,
    h('p', null, h('b', null, 'Cycle: '), [...targets, targets[0]].map((target, index) => [index > 0 && ' → ', name(target)])),
    h('p.muted', null, 'Each waits for the next, so none continues until an ask times out.')));
}

const cornerOf = (vertex) => ({ x: vertex.column * STEP.x, y: TOP + vertex.row * STEP.y });

// The edges of cycles come first in the list, and are drawn last, above the others.
function picture(page, { vertices, edges, columns, rows }) {
  const size = { width: (columns - 1) * STEP.x + BOX.width, height: TOP + (rows - 1) * STEP.y + BOX.height };
  const box = (vertex) => {
    const { x, y } = cornerOf(vertex);
    return h('a.vertex', {
      key: vertex.id, class: vertex.inCycle && 'bad', href: page.href({ target: vertex.target, node: vertex.node }), title: vertex.target,
      style: { left: `${x}px`, top: `${y}px`, width: `${BOX.width}px`, height: `${BOX.height}px` },
    }, name(vertex.title || vertex.target), muted(vertex.node));
  };
  return h('div.scroll', null, h('div.graph', null, h('svg', { ...size, 'aria-hidden': 'true' }, [...edges].reverse().map(arrow)), vertices.map(box)));
}

function arrow({ from, to, wait, isBack }) {
  const [a, b] = [cornerOf(from), cornerOf(to)];
  const draw = (line, head, x, y) => h('g.edge', { class: wait.in_cycle && 'bad' },
    h('path', { d: line }), h('path.head', { d: head }), h('text', { x, y }, duration(wait.waited_ms)));
  if (isBack) {
    const [x1, x2, top] = [a.x + BOX.width * 0.7, b.x + BOX.width * 0.3, Math.min(a.y, b.y) - 20];
    return draw(`M${x1} ${a.y}V${top + 8}q0-8-8-8H${x2 + 8}q-8 0-8 8V${b.y - 6}`, `M${x2} ${b.y}l-4-8h8z`, (x1 + x2) / 2, top - 4);
  }
  const [x1, y1, x2, y2] = [a.x + BOX.width, a.y + BOX.height / 2, b.x, b.y + BOX.height / 2];
  return draw(`M${x1} ${y1}C${x2 - 12} ${y1} ${x2 - 50} ${y2} ${x2 - 8} ${y2}`, `M${x2} ${y2}l-8-4v8z`, x1 + 30, y1 - 7);
}

function list(page, { waits: rows, total }) {
  const columns = [
    { title: 'Handler', cell: (wait) => [
      link(page.href({ target: wait.target, node: wait.node }), titled(wait.target, wait.title)), ' ', wait.in_cycle && badge('cycle', 'bad'),
      h('p.muted', null, `in ${wait.message || 'a hook'}${wait.blocks ? '' : ', reentrant'}`),
    ] },
    { title: 'Waits for', cell: (wait) => (wait.waits_for
      ? [targetLink(wait.waits_for, wait.waits_for_node, wait.waits_for_title), h('p.muted', null, wait.asked)] : muted('no ask; see its stack')) },
    { title: 'Node', class: 'minor', cell: (wait) => nodeLink(wait.node) },
    { title: 'Queued', class: 'number minor', cell: (wait) => count(wait.queued) },
    { title: 'Waited', class: 'number', cell: (wait) => duration(wait.waited_ms) },
  ];
  return card('Waiting handlers', muted(`${count(rows.length)} of ${count(total)}`),
    table(columns, rows, (wait) => ({ key: `${wait.node} ${wait.target}` })));
}
