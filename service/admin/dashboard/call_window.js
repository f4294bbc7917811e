// The calls of the last minute, from the totals in successive answers of Calls.

export const WINDOW_MS = 60_000;

export const keyOf = (row) => `${row.kind}/${row.message}`;

export class CallWindow {
  #samples = []; // oldest first: {answer, time}

  // Takes an answer into account. Totals of other nodes than before cannot be compared, so the window then begins anew.
  add(answer, time) {
    const before = this.#samples.at(-1)?.answer;
    if (answer === before) return;
    const silent = ({ unanswered }) => unanswered.map(({ node }) => node).sort().join();
    const totals = new Map(answer.calls.map((row) => [keyOf(row), row.calls_total]));
    const continues = before && silent(before) === silent(answer) && before.calls.every((row) => totals.get(keyOf(row)) >= row.calls_total);
    this.#samples = [...(continues ? this.#samples.filter((sample) => time - sample.time <= WINDOW_MS) : []), { answer, time }];
  }

  // Returns the rows with what was added in the window, and with `per_second`, which is NaN until there are two answers.
  get rows() {
    const [first, last] = [this.#samples[0], this.#samples.at(-1)];
    const earlier = new Map(first.answer.calls.map((row) => [keyOf(row), row]));
    return last.answer.calls.map((row) => {
      const old = earlier.get(keyOf(row));
      const added = (field) => Math.max(0, row[field] - (old?.[field] ?? 0));
      return {
        ...row,
        calls_total: added('calls_total'),
        errors_total: added('errors_total'),
        ms_total: added('ms_total'),
        buckets: row.buckets.map((calls, index) => Math.max(0, calls - (old?.buckets[index] ?? 0))),
        per_second: added('calls_total') / (last.time - first.time) * 1000,
      };
    });
  }
}

export const timedCalls = (row) => row.buckets.reduce((a, b) => a + b, 0);

// Returns the index of the bucket in which this share of the timed calls had ended, or -1 if there are none.
export function bucketOf(row, share) {
  const wanted = share * timedCalls(row);
  let seen = 0;
  return row.buckets.findIndex((calls) => (seen += calls) > 0 && seen >= wanted);
}
