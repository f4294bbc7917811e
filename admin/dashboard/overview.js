// The first page: problems, then totals, rates and nodes.

import { canDraw, Chart } from './chart.js';
import { coresOf, queryCluster, rates, toneOfProblem, toneOfState } from './cluster.js';
import { h } from './dom.js';
import { bytes, compact, count, countOf, duration, percent, words } from './format.js';
import { href } from './route.js';
import { badge, card, empty, icon, link, loaded, meter, muted, name, nodeLink, table } from './widgets.js';

const PROBLEMS_UNFOLDED = 4;

// The page that says more about a problem, by its id.
const DETAILS = {
  backlog: href('hot-spots', { sort: 'queued' }),
  dead_letters: href('dead-letters'),
  deadlock: href('waits'),
  failures: href('timeline'),
  long_wait: href('waits'),
  node_lost: href('timeline', { lane: 'members' }),
  unanswered: href('map'),
  worker_held: href('timeline', { lane: 'handlers' }),
  workflows_failing: href('workflows', { phase: 'failing' }),
  workflows_stalled: href('workflows', { phase: 'stalled' }),
};

export const charts = [
  { title: 'Turns per second', format: compact, series: [{ label: 'batches of messages', counter: 'turns_total', tone: 'info' }] },
  { title: 'Asks per second', format: compact, series: [{ label: 'begun', counter: 'asks_total', tone: 'info' }] },
  { title: 'Failures per second', format: compact, series: [
    { label: 'timeouts', counter: 'ask_timeouts_total', tone: 'bad' },
    { label: 'dead letters', counter: 'dead_letters_total', tone: 'warn' },
    { label: 'restarts', counter: 'restarts_total', tone: 'other' },
  ] },
  { title: 'Remote messages per second', format: compact, series: [
    { label: 'sent', counter: 'messages_sent_total', tone: 'info' },
    { label: 'received', counter: 'messages_received_total', tone: 'good' },
  ] },
  { title: 'Traffic per second', format: bytes, steps: Array.from({ length: 41 }, (_, power) => 2 ** power), series: [
    { label: 'sent', counter: 'bytes_sent_total', tone: 'info' },
    { label: 'received', counter: 'bytes_received_total', tone: 'good' },
  ] },
  { title: 'CPU', format: compact, scale: 1 / 1000, series: [{ label: 'cores', counter: 'cpu_ms_total', tone: 'other' }] },
].map((options) => new Chart(options));

const COLUMNS = [
  { title: 'Node', cell: (node) => [nodeLink(node.name), node.coordinator && muted(' coordinator')] },
  { title: 'State', cell: stateBadge },
  { title: 'Actors', class: 'number minor', cell: (node) => count(node.counts.actors) },
  { title: 'Grains', class: 'number', cell: (node) => count(node.counts.grains) },
  { title: 'Turns/s', class: 'number minor', cell: (node) => compact(rates.of(node.name).turns_total) },
  { title: 'Handler p99', class: 'number minor', cell: (node) => duration(node.handler_p99_ms) },
  { title: 'CPU', class: 'number minor', cell: (node) => [percent(coresOf(node)), meter(coresOf(node) / node.workers, 'info')] },
  { title: 'Memory', class: 'number minor', cell: (node) => bytes(node.counts.resident_bytes) },
  { title: 'Uptime', class: 'number minor', cell: (node) => duration(node.uptime_ms) },
];

const APP_VERSION = { title: 'App version', cell: (node) => name(node.app_version || '–') };

export function stateBadge({ state, ready }) {
  return state === 'active' && !ready ? badge('not ready', 'warn') : badge(state, toneOfState(state));
}

export function overview(page) {
  return loaded(queryCluster(page.query), (answer) => {
    for (const chart of charts) chart.show(rates.history);
    const columns = answer.nodes.some((node) => node.app_version) ? [...COLUMNS, APP_VERSION] : COLUMNS;
    return [
      problems(answer),
      totals(answer),
      h('div.charts', null, charts.map((chart) => chart.element)),
      !canDraw && h('p.muted', null, 'This program was built without Chart.js. For charts, install the package ', h('code', null, 'libjs-chart.js'),
        ' or set the CMake variable ', h('code', null, 'QUERN_CHART_JS'), ', and build Quern again.'),
      card('Nodes', null, table(columns, answer.nodes, (node) => ({ key: node.name })),
        answer.next && empty(`This table and the charts cover the first ${count(answer.nodes.length)} nodes.`)),
    ];
  });
}

// One fault often shows on every node. The repetitions of a warning are folded, so that they hide no other problem.
function problems(answer) {
  const all = answer.problems;
  const unfolded = all.filter((one, index) => one.severity === 'CRITICAL' || one.id !== all[index - 1]?.id).slice(0, PROBLEMS_UNFOLDED);
  const folded = all.filter((one) => !unfolded.includes(one)).map(problem);
  const isHealthy = all.length === 0 && answer.unanswered.length === 0;
  return h('section.problems', { 'aria-label': 'Problems' },
    isHealthy && h('div.notice.good', null, icon('good'), h('p', null, h('b', null, 'No problems. '), 'Every node has answered.')),
    unfolded.map(problem),
    folded.length > 0 && h('details', null, h('summary', null, countOf(folded.length, 'more problem')), h('div.problems', null, folded)));
}

export function problem(one) {
  const { id, node, text, advice } = one;
  const tone = toneOfProblem(one);
  const withCommands = advice.split(/(?<=: )(quern [^.]+)/).map((part, index) => (index % 2 ? h('code', null, part) : part));
  return h('div.notice', { key: `${id} ${node}`, class: tone }, icon(tone),
    h('div', null,
      h('p', null, badge(words(id), tone), ' ', node && [nodeLink(node), ': '], h('b', null, text)),
      h('p.muted', null, withCommands)),
    DETAILS[id] && h('a.button', { 'href': DETAILS[id], 'aria-label': `Show ${words(id)}` }, 'Show'));
}

function totals({ total, nodes_answered: answered, unanswered, datacenters }) {
  const tile = (title, value, page, note) => h('div.card.total', null, h('dt', null, link(href(page), title)), h('dd', null, h('b', null, value), note));
  const nodesNote = unanswered.length > 0 ? h('span.bad', null, `${count(unanswered.length)} silent`)
    : datacenters.length > 0 && muted(`in ${countOf(datacenters.length, 'datacenter')}`);
  return h('dl.totals', null,
    tile('Nodes', count(answered), 'map', nodesNote),
    tile('Actors', count(total.actors), 'actors'),
    tile('Grains', count(total.grains), 'grains'),
    tile('Waiting handlers', count(total.waiting_handlers), 'waits'),
    tile('Dead letters', count(total.dead_letters_total), 'dead-letters'),
    tile('Memory', bytes(total.resident_bytes), 'map'));
}
