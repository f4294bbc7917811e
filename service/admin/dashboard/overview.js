// The first page: problems, then totals, rates and nodes.

import { canDraw, Chart } from './chart.js';
import { CALLS_CHART, coresOf, lostNodes, queryCluster, rates, toneOfState } from './cluster.js';
import { h } from './dom.js';
import { bytes, compact, count, countOf, duration, percent } from './format.js';
import { problems } from './problems.js';
import { href } from './route.js';
import { badge, card, empty, link, loaded, meter, muted, name, nodeLink, table } from './widgets.js';

export const charts = [
  CALLS_CHART,
  { title: 'HTTP requests per second', format: compact, series: [
    { label: 'all', counter: 'http_responses_total', tone: 'info' },
    { label: '4xx', counter: 'http_client_errors_total', tone: 'warn' },
    { label: '5xx', counter: 'http_server_errors_total', tone: 'bad' },
  ] },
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
  { title: 'Calls/s', class: 'number minor', cell: (node) => compact(rates.of(node.name).all_calls_total) },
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
      problems(page, answer),
      totals(answer),
      h('div.charts', null, charts.map((chart) => chart.element)),
      h('p.muted', null, 'Calls and requests are those of the program. Failures, remote messages, traffic and CPU include Quern’s own work.'),
      !canDraw && h('p.muted', null, 'This program was built without Chart.js. For charts, install the package ', h('code', null, 'libjs-chart.js'),
        ' or set the CMake variable ', h('code', null, 'QUERN_CHART_JS'), ', and build Quern again.'),
      card('Nodes', null, table(columns, answer.nodes, (node) => ({ key: node.name })),
        answer.next && empty(`This table and the charts cover the first ${count(answer.nodes.length)} nodes.`)),
    ];
  });
}

function totals(answer) {
  const { total, nodes_answered: answered, unanswered, datacenters } = answer;
  const tile = (title, value, page, note) => h('div.card.total', null, h('dt', null, link(href(page), title)), h('dd', null, h('b', null, value), note));
  const [whole, lost] = [unanswered.filter(({ node }) => node.endsWith('/')).length, lostNodes(answer).length];
  const missing = [
    whole > 0 && `${countOf(whole, 'datacenter')} silent`, unanswered.length > whole && `${count(unanswered.length - whole)} silent`,
    lost > 0 && `${count(lost)} lost`,
  ].filter(Boolean).join(', ');
  const nodesNote = missing ? h('span.bad', null, missing) : datacenters.length > 0 && muted(`in ${countOf(datacenters.length, 'datacenter')}`);
  return h('dl.totals', null,
    tile('Nodes', count(answered), 'map', nodesNote),
    tile('Actors', count(total.actors), 'actors'),
    tile('Grains', count(total.grains), 'grains'),
    tile('Waiting handlers', count(total.waiting_handlers), 'waits'),
    tile('Dead letters', count(total.dead_letters_total), 'dead-letters', muted('of running processes')),
    tile('Memory', bytes(total.resident_bytes), 'map'));
}
