// Calls, errors and latency: as charts for the grains and their store, and per kind and message.

import { bucketOf, CallWindow, keyOf, timedCalls } from './call_window.js';
import { Chart } from './chart.js';
import { CALLS_CHART, queryCluster, rates } from './cluster.js';
import { h } from './dom.js';
import { compact, count, countOf, duration, percent } from './format.js';
import { href } from './route.js';
import { card, choices, empty, link, loaded, muted, name, ownSwitch, table } from './widgets.js';

// A row that the switch adds would look like one with nothing but new calls, so each position has a window.
const windows = { program: new CallWindow(), all: new CallWindow() };

export const callCharts = [
  CALLS_CHART,
  { title: 'Latency of calls', format: duration, series: [{ label: 'mean', counter: 'call_ms_total', per: 'timed_calls_total', tone: 'other' }] },
  { title: 'Store calls per second', format: compact, series: [
    { label: 'with Quern’s own', counter: 'store_calls_total', tone: 'info' },
    { label: 'errors', counter: 'store_errors_total', tone: 'bad' },
  ] },
  { title: 'Latency of the store', format: duration, series: [{ label: 'mean', counter: 'store_ms_total', per: 'store_calls_total', tone: 'other' }] },
].map((options) => new Chart(options));

export function calls(page) {
  const result = page.query('calls', { limit: 200, whole: 'calls', without_own: !page.fields.own });
  const controls = h('div.switches', null, choices(page, 'period', [['', 'Since each node started'], ['minute', 'Last minute']]), ownSwitch(page));
  const cluster = queryCluster(page.query);
  return [
    loaded(cluster, () => {
      for (const chart of callCharts) chart.show(rates.history);
      return h('div.charts.pairs', null, callCharts.map((chart) => chart.element));
    }),
    card('Calls by kind and message', controls, loaded(result, (answer) => [messages(page, answer), coverage(answer, cluster.answer?.nodes ?? [])])),
  ];
}

function messages(page, answer) {
  if (answer.calls.length === 0) return empty('No grain of the running nodes has been called yet.');
  const recent = page.fields.own ? windows.all : windows.program;
  recent.add(answer, performance.now());
  const lately = recent.rows;
  const rows = page.fields.period ? lately : answer.calls.map((row, index) => ({ ...row, per_second: lately[index].per_second }));
  return [
    table(columns(answer.bounds_ms), rows, (row) => ({ key: keyOf(row) })),
    h('footer.muted', null, answer.next && 'There are more messages than this table shows. ',
      'An ask counts from its arrival at the grain to its reply, with all waits; a tell for the time of its handler. ',
      'The last minute begins when this page is opened.'),
  ];
}

// Counters end with their process, so the totals fall when a node restarts or is lost.
function coverage({ http_refusals_total: refusals }, nodes) {
  const [youngest] = nodes.toSorted((a, b) => a.uptime_ms - b.uptime_ms);
  return h('footer.muted.coverage', null,
    refusals > 0 && h('p.bad', null, `Since the nodes started, the HTTP port has also refused ${countOf(refusals, 'request')}, which no grain got.`),
    youngest && h('p', null, `The totals are those of the ${countOf(nodes.length, 'running node')}, and lose the share of one that ends. `,
      `The latest start was that of ${youngest.name}, ${duration(youngest.uptime_ms)} ago.`));
}

function columns(boundsMs) {
  const quantile = (share) => (row) => {
    const bucket = bucketOf(row, share);
    if (bucket < 0) return '–';
    return bucket < boundsMs.length ? `≤ ${duration(boundsMs[bucket])}` : `> ${duration(boundsMs.at(-1))}`;
  };
  const errors = ({ errors_total: failed, calls_total: all }) =>
    (failed > 0 ? [h('span.bad', null, count(failed)), all >= failed && muted(` ${percent(failed / all)}`)] : '0');
  return [
    { title: 'Kind', cell: ({ kind }) => link(href('grains', { kind }), name(kind)) },
    { title: 'Message', cell: (row) => name(row.message) },
    { title: 'Calls/s', class: 'number minor', cell: (row) => compact(row.per_second) },
    { title: 'Calls', class: 'number', cell: (row) => count(row.calls_total) },
    { title: 'Errors', class: 'number', cell: errors },
    { title: 'Mean', class: 'number minor', cell: (row) => duration(row.ms_total / timedCalls(row)) },
    { title: 'p50', class: 'number minor', cell: quantile(0.5) },
    { title: 'p99', class: 'number', cell: quantile(0.99) },
  ];
}
