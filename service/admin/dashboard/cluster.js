// The overview of the cluster with its rates, which several pages share.

import { compact } from './format.js';
import { Rates } from './rates.js';

export const rates = new Rates();

// The program's calls: those that reach its grains, and the requests that the HTTP port refuses before that.
export const CALLS_CHART = { title: 'Calls per second', format: compact, series: [
  { label: 'all', counter: 'all_calls_total', tone: 'info' },
  { label: 'errors', counter: 'call_errors_total', tone: 'bad' },
  { label: 'refused', counter: 'http_refusals_total', tone: 'warn' },
] };

// Returns the problems that stand for one lost node each. Their `subject` is its name.
export const lostNodes = (answer) => answer.problems.filter(({ id, subject }) => id === 'node_lost' && subject);

export function queryCluster(query) {
  const result = query('overview', { limit: 200, whole: 'nodes' });
  if (result.answer) rates.add(result.answer);
  return result;
}

// Returns the cores that a node keeps busy.
export const coresOf = (node) => rates.of(node.name).cpu_ms_total / 1000;

// Returns "good", "warn" or "bad" for the state of a node or a datacenter.
export function toneOfState(state) {
  if (state === 'active') return 'good';
  return ['evicted', 'stale', 'inactive'].includes(state) ? 'bad' : 'warn';
}

export const toneOfProblem = (problem) => (problem.severity === 'CRITICAL' ? 'bad' : 'warn');
