// The datacenters with their nodes, as the asked node sees them, and the details of one node.

import { coresOf, lostNodes, queryCluster, rates, toneOfProblem, toneOfState } from './cluster.js';
import { h } from './dom.js';
import { byName, bytes, compact, count, countOf, duration, percent } from './format.js';
import { stateBadge } from './overview.js';
import { problem } from './problems.js';
import { RECENT_SAMPLES } from './rates.js';
import { href } from './route.js';
import { badge, empty, facts, link, loaded, meter, muted, name, panel, split, table } from './widgets.js';

export function map(page) {
  return loaded(queryCluster(page.query), (answer) => {
    const [own, ...others] = datacentersOf(answer);
    return split(
      h('div.map', { class: others.length > 0 && 'linked', style: { '--others': others.length } },
        box(page, answer, own),
        others.map((other) => [connection(other), box(page, answer, other)])),
      page.fields.node && details(page, answer, page.fields.node));
  });
}

// Returns the datacenters with their `nodes`, their `silent` and their `lost` ones, that of the asked node first. A cluster
// without datacenters is one with an empty name.
function datacentersOf(answer) {
  const found = new Map();
  const at = (datacenter) => found.get(datacenter) ?? found.set(datacenter, { name: datacenter, nodes: [], silent: [], lost: [] }).get(datacenter);
  const of = (node) => at(answer.datacenters.find((one) => node.startsWith(`${one.name}/`))?.name ?? '');
  of(answer.asked_node);
  for (const datacenter of answer.datacenters) Object.assign(at(datacenter.name), datacenter, { nodes: [] }); // not their count
  for (const node of answer.nodes) of(node.name).nodes.push(node);
  for (const one of answer.unanswered) of(one.node).silent.push(one);
  for (const { subject } of lostNodes(answer)) of(subject).lost.push(subject);
  return [...found.values()];
}

function connection({ name: datacenter, nodes, round_trip_ms: roundTripMs }) {
  const isCut = nodes.length === 0;
  return h('div.connection', { key: datacenter, class: isCut && 'bad', title: 'The time that the last request spent on the way there and back' },
    h('span', null, isCut ? 'no answer' : duration(roundTripMs)));
}

function box(page, answer, { name: datacenter, region, zone, state, drained, homes = [], labels = [], nodes, silent, lost }) {
  const short = (node) => (datacenter ? node.slice(datacenter.length + 1) : node);
  const sum = (counter) => nodes.reduce((total, node) => total + node.counts[counter], 0);
  const isSilent = silent.some(({ node }) => node === `${datacenter}/`); // its record says "active" for a lease
  const shown = drained && state === 'draining' && homes.length === 0 ? 'drained' : state;
  const tiles = [
    ...nodes.map((node) => [node.name, tile(page, answer, node, short(node.name))]),
    ...silent.map(({ node, why }) => [node, h('div.node.bad.silent', { key: node },
      h('header', null, h('b', null, short(node) || 'All nodes'), badge('no answer', 'bad')), h('p.muted', null, why))]),
    ...lost.map((node) => [node, h('a.node.bad.silent', { key: node, href: page.href({ node }) },
      h('header', null, h('b', null, short(node)), badge('lost', 'bad')), h('p.muted', null, 'It has not returned'))]),
  ];
  return h('section.card.datacenter', { 'key': datacenter, 'aria-label': datacenter || answer.cluster },
    h('header', null,
      h('h2', null, datacenter || answer.cluster, ' ', isSilent && state === 'active' ? badge('no answer', 'bad') : state && badge(shown, toneOfState(state))),
      muted([region, zone, ...labels, ...(isSilent ? [] : [countOf(nodes.length, 'node'), countOf(sum('grains'), 'grain')])].filter(Boolean).join(' · '))),
    h('div.nodes', null, tiles.sort(([a], [b]) => byName(a, b)).map(([, one]) => one)),
    datacenter && homesOf(answer, datacenter, isSilent));
}

function homesOf(answer, datacenter, isSilent) {
  const held = answer.homes.filter((home) => home.holder === datacenter);
  const toneOf = (home) => (!home.served ? 'bad' : isSilent || home.moving || home.name !== datacenter ? 'warn' : 'good');
  const noteOf = (home) => (!home.served ? ', not served' : home.moving ? ', moving' : '');
  return h('footer.homes', { title: 'A home is a set of grains that fail over together' },
    muted(held.length > 0 ? 'Homes' : 'No homes'), held.map((home) => badge(home.name + noteOf(home), toneOf(home))));
}

function tile(page, answer, node, title) {
  const own = answer.problems.filter((one) => one.node === node.name);
  const perSecond = rates.of(node.name);
  const tone = own.length > 0 ? toneOfProblem(own[0]) : toneOfState(node.state);
  const notes = [node.coordinator && 'coordinator', node.name === answer.asked_node && 'serves this page', ...node.roles];
  return h('a.node', { 'key': node.name, 'class': tone, 'href': page.href({ node: node.name }), 'aria-current': String(node.name === page.fields.node) },
    h('header', null, h('b', null, title), stateBadge(node)),
    h('p.muted', null, notes.filter(Boolean).join(' · ') || 'member'),
    sparkline(rates.recentCallsOf(node.name)),
    facts([
      ['Calls/s', compact(perSecond.all_calls_total)],
      ['Grains', count(node.counts.grains)],
      ['Actors', count(node.counts.actors)],
      ['Sent/s', bytes(perSecond.bytes_sent_total)],
      ['Memory', bytes(node.counts.resident_bytes)],
      ['CPU', percent(coresOf(node))],
    ]),
    meter(coresOf(node) / node.workers, 'info'),
    own.length > 0 && badge(countOf(own.length, 'problem'), tone));
}

function sparkline(values) {
  const most = Math.max(1, ...values);
  const first = RECENT_SAMPLES - values.length;
  const bars = values.map((value, index) => `M${first + index + 0.5} 1v${-value / most}`);
  return h('svg.sparkline', { 'viewBox': `0 0 ${RECENT_SAMPLES} 1`, 'preserveAspectRatio': 'none', 'aria-hidden': 'true' }, h('path', { d: bars.join('') }));
}

const SETTINGS = [
  { title: 'Setting', cell: (setting) => name(setting.key) },
  { title: 'Value', cell: (setting) => [name(setting.value), h('p.muted', null, setting.origin)] },
];

function details(page, answer, nodeName) {
  const node = answer.nodes.find((one) => one.name === nodeName);
  const wholeDatacenter = nodeName.replace(/\/.*/s, '/');
  const own = answer.problems.filter((one) => [nodeName, wholeDatacenter].includes(one.node) || one.subject === nodeName);
  const notices = h('div.problems', null, own.map((one) => problem(page, answer, one)));
  if (!node) return panel(nodeName.replace(/(?<=.)\/$/, ''), page.href({ node: '' }), own.length > 0 ? notices : empty('No node has this name now.'));
  return panel(nodeName, page.href({ node: '' }),
    notices,
    facts([
      ['State', stateBadge(node)],
      ['Address', name(node.address)],
      ['App version', node.app_version && name(node.app_version)],
      ['Version', node.version],
      ['Process', String(node.pid)],
      ['Uptime', duration(node.uptime_ms)],
      ['Workers', count(node.workers)],
      ['Roles', node.roles.join(', ')],
      ['Labels', node.labels.join(', ')],
      ['Admin port', node.writable ? 'allows changes' : 'read-only'],
      ['Actors', link(href('actors', { node: nodeName }), count(node.counts.actors))],
      ['Grains', link(href('grains', { node: nodeName }), count(node.counts.grains))],
      ['Asks in flight', count(node.counts.asks_in_flight)],
    ]),
    page.fields.settings
      ? loaded(page.query('config', { node: nodeName }), ({ settings }) => table(SETTINGS, settings, ({ key }) => ({ key })))
      : h('footer', null, h('a.button', { href: page.href({ settings: 'yes' }) }, 'Show settings')));
}
