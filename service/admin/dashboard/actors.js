// The tree of actors under each node. Only open branches are loaded, one page of each.

import { queryCluster } from './cluster.js';
import { h } from './dom.js';
import { count, countOf } from './format.js';
import { stacks } from './stack.js';
import { badge, card, facts, icon, link, loaded, muted, name, nodeLink, ownSwitch, panel, search, spaceHint, split, table, unpadded } from './widgets.js';

const PAGE_ROWS = 50;

// By node and path: whether the user has opened the branch, and the `after` of each page up to the one that is shown.
const branches = new Map();

function branchAt(node, path) {
  const key = JSON.stringify([node, path]);
  if (!branches.has(key)) branches.set(key, { key, node, path, open: null, cursors: [] });
  return branches.get(key);
}

// A row is {key, depth, label}, with `actor` if it stands for one.
const COLUMNS = [
  { title: 'Actor', cell: (row) => h('div.branch', { style: { '--depth': row.depth } }, row.label) },
  { title: 'Class', class: 'minor', cell: ({ actor }) => actor && muted(name(actor.actor_class)) },
  { title: 'State', cell: ({ actor }) => actor && (actor.waiting ? badge('waiting', 'warn') : badge(actor.state, actor.state !== 'running' && 'info')) },
  { title: 'Queued', class: 'number', cell: ({ actor }) => actor && count(actor.queued) },
  { title: 'Children', class: 'number minor', cell: ({ actor }) => actor?.children > 0 && count(actor.children) },
];

export function actors(page) {
  const { target, node } = page.fields;
  const finder = search({
    label: 'Path of an actor', placeholder: '/path/of/an/actor', value: target, button: 'Find',
    submit: (text) => page.go({ target: unpadded(text).replace(/^(?=[^/])/, '/'), node: '' }),
  });
  const tree = loaded(queryCluster(page.query), (answer) => table(COLUMNS,
    answer.nodes.flatMap((one) => nodeRows(page, one, one.name === (node ?? answer.asked_node))),
    (row) => ({ key: row.key, class: row.class })));
  return split(card('Actors by node', h('div.switches', null, ownSwitch(page), finder), tree,
    !page.fields.own && h('footer.muted', null, 'The actors that serve subscriptions, outboxes and schedules are counted, but not listed.')), target && details(page, target, node));
}

function nodeRows(page, node, isOpenAtFirst) {
  const branch = branchAt(node.name, '');
  if (isOpenAtFirst) branch.open ??= true;
  const label = [toggle(page, branch, node.name), h('b', null, node.name), muted(countOf(node.counts.actors, 'actor'))];
  return [{ key: branch.key, class: 'group', depth: 0, label }, ...childRows(page, branch, 1)];
}

function childRows(page, branch, depth) {
  if (!branch.open) return [];
  const note = (label) => ({ key: `${branch.key} note`, depth, label: [h('span.leaf'), label] });
  const result = page.query('actors', {
    node: branch.node, under: branch.path, children_only: true, without_own: !page.fields.own, limit: PAGE_ROWS, after: branch.cursors.at(-1),
  });
  if (!result.answer) return [note(loaded(result))];
  const { actors: children, next, unanswered } = result.answer;
  const rows = children.flatMap((actor) => actorRows(page, actor, branch, depth));
  if (next || branch.cursors.length > 0) return [...rows, note(pageButtons(page, branch, next))];
  return rows.length > 0 ? rows : [note(muted(unanswered.length > 0 ? 'No answer' : `No actors${page.fields.own ? '' : ' of the program'}`))];
}

function actorRows(page, actor, parent, depth) {
  const branch = actor.children > 0 && branchAt(actor.node, actor.path);
  const isChosen = actor.path === page.fields.target && actor.node === page.fields.node;
  const label = [
    branch ? toggle(page, branch, actor.path) : h('span.leaf'),
    link(page.href({ target: actor.path, node: actor.node }), name(actor.path.slice(parent.path.length + 1))),
  ];
  const row = { key: JSON.stringify([actor.node, actor.path]), class: isChosen && 'chosen', depth, label, actor };
  return [row, ...(branch ? childRows(page, branch, depth + 1) : [])];
}

function toggle(page, branch, title) {
  const onclick = () => {
    Object.assign(branch, { open: !branch.open, cursors: [] });
    page.redraw();
  };
  return h('button.plain.toggle', { 'aria-expanded': String(Boolean(branch.open)), 'aria-label': `Children of ${title}`, onclick }, icon('open'));
}

function pageButtons(page, branch, next) {
  const button = (label, cursors) => h('button', { key: label, onclick: () => {
    branch.cursors = cursors;
    page.redraw();
  } }, label);
  return [
    branch.cursors.length > 0 && button('Previous', branch.cursors.slice(0, -1)),
    next && button('Next', [...branch.cursors, next]),
    muted(`page ${count(branch.cursors.length + 1)}`),
  ];
}

function details(page, target, node) {
  return panel(target, page.href({ target: '' }), spaceHint(page, target), loaded(page.query('explain', { target, node }), (answer) => [
    facts([['Node', nodeLink(answer.node)], ['Why here', answer.why]]),
    answer.active && stacks(page, target, answer.node),
  ]));
}
