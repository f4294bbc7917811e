// Rates per second, from the counters in successive answers of Overview.
//
// Each node is compared with its own last sample, on its own clock (its uptime). The difference of the cluster's totals
// would be negative when a node leaves, and a spike when a node answers again.

export const HISTORY_MS = 300_000;

// A longer pause between two answers is a gap in the charts, unless the cost of the answer has demanded it.
const GAP_MS = 15_000;

export const RECENT_SAMPLES = 40;

export class Rates {
  #latest = null;
  #samples = new Map(); // by node: {node, seenAt, rates, calls}

  // The sums over all nodes, oldest first: {time, rates}. `rates` is empty in a gap.
  history = [];

  // Takes an answer into account. Adding the same one again changes nothing.
  add(answer) {
    if (answer === this.#latest) return;
    const time = answer.time_ms;
    const before = this.#latest;
    this.#latest = answer;
    if (before && time <= before.time_ms) this.history = []; // the clock was set back, or a proxy chose another node
    const isGap = before && time - before.time_ms > GAP_MS + 200 * before.cost_ms;
    if (isGap) this.#samples.clear();

    const total = {};
    for (const node of answer.nodes) {
      const rates = ratesBetween(this.#samples.get(node.name)?.node, node);
      if ('calls_total' in rates) rates.all_calls_total = rates.calls_total + (rates.http_refusals_total ?? 0);
      const calls = [...this.recentCallsOf(node.name), rates.all_calls_total].filter(Number.isFinite).slice(-RECENT_SAMPLES);
      this.#samples.set(node.name, { node, seenAt: time, rates, calls });
      for (const [name, rate] of Object.entries(rates)) total[name] = (total[name] ?? 0) + rate;
    }
    for (const [name, { seenAt }] of this.#samples) {
      if (time - seenAt > HISTORY_MS) this.#samples.delete(name);
    }
    this.history = [...this.history.filter((point) => time - point.time <= HISTORY_MS), { time, rates: total }];
  }

  // Returns the rates of a node by the names of its counters, and `all_calls_total` with the refused calls. They are
  // missing until it has answered twice.
  of(name) {
    return this.#samples.get(name)?.rates ?? {};
  }

  // Returns the latest rates of a node's calls, oldest first.
  recentCallsOf(name) {
    return this.#samples.get(name)?.calls ?? [];
  }
}

function ratesBetween(before, now) {
  const seconds = (now.uptime_ms - before?.uptime_ms) / 1000;
  if (!(seconds > 0) || before.pid !== now.pid) return {};
  // The counters of connections start again when a node rejoins.
  const counters = Object.keys(now.counts).filter((name) => name.endsWith('_total') && now.counts[name] >= before.counts[name]);
  return Object.fromEntries(counters.map((name) => [name, (now.counts[name] - before.counts[name]) / seconds]));
}
