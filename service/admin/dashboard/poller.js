// Keeps the data of the visible page fresh, and no other data.
//
// A page names what it needs while it is drawn: `query("kinds", {limit: 200})` returns the latest answer. A query that a
// drawing has not named is dropped, so a closed branch or panel costs the cluster nothing.

const INTERVAL_MS = 1000;
const COST_FACTOR = 100; // a viewer takes a node at most 1 % of a core
const BACKOFF_MS_MAX = 30_000;

// These statuses are about the request, such as a wrong name, so an earlier answer is no longer true.
const REFUSALS = [400, 404, 409];

export class Poller {
  #get;
  #changed;
  #queries = new Map();
  #active = true;
  #timer;
  #answeredAt = null;

  // `get(method, fields)` returns the promise of an answer. `changed()` is called after each answer and each error.
  constructor(get, changed) {
    this.#get = get;
    this.#changed = changed;
  }

  // Calls `draw(query)` and returns its result. `query(method, fields)` returns {answer, error}, both null at first.
  track(draw) {
    const named = new Map();
    try {
      return draw((method, fields = {}) => {
        const key = JSON.stringify([method, fields]);
        const fresh = { method, fields, answer: null, error: null, failures: 0, startedAt: null, endedAt: null, busy: false };
        if (!named.has(key)) named.set(key, this.#queries.get(key) ?? fresh);
        return named.get(key);
      });
    } finally {
      this.#queries = named;
      this.#schedule();
    }
  }

  // An inactive poller sends nothing: the tab is hidden, or a token is missing.
  setActive(active) {
    this.#active = active;
    this.#schedule();
  }

  // A paused poller still loads what the user opens, but only once.
  paused = false;

  // Loads everything now. A refusal of the token is forgotten, because there may be a new one.
  refresh() {
    for (const query of this.#queries.values()) {
      query.startedAt = null;
      if (query.error?.status === 401) query.error = null;
    }
    this.#schedule();
  }

  get intervalMs() {
    return Math.max(INTERVAL_MS, this.#costPauseMs);
  }

  get unauthorized() {
    return this.#all.some((query) => query.error?.status === 401);
  }

  // Returns {since, why, retryAt} if what the page shows is out of date, otherwise null. `since` is null if no answer
  // has ever arrived.
  get stale() {
    const query = this.#all.find(({ answer, error }) => error && error.status !== 401 && (answer || !error.code));
    return query ? { since: query.answeredAt ?? this.#answeredAt, why: query.error.message, retryAt: Date.now() + this.#waitMs(query) } : null;
  }

  // Returns the nodes whose part is missing on the page, each once.
  get unanswered() {
    return [...new Map(this.#all.flatMap((query) => query.answer?.unanswered ?? []).map((one) => [one.node, one])).values()];
  }

  get #all() {
    return [...this.#queries.values()];
  }

  // All queries of a page share the budget, so each pauses for the cost of all.
  get #costPauseMs() {
    return COST_FACTOR * this.#all.reduce((sum, query) => sum + (query.answer?.cost_ms ?? 0), 0);
  }

  #waitMs(query) {
    if (query.startedAt === null) return 0;
    if (this.paused || query.error?.status === 400) return Infinity;
    const backoffMs = query.failures && Math.min(INTERVAL_MS * 2 ** (query.failures - 1), BACKOFF_MS_MAX);
    const dueAt = Math.max(query.startedAt + INTERVAL_MS, query.endedAt + Math.max(backoffMs, this.#costPauseMs));
    return Math.max(0, dueAt - performance.now());
  }

  #schedule() {
    clearTimeout(this.#timer);
    if (!this.#active) return;
    let waitMs = Infinity;
    for (const query of this.#all.filter(({ busy }) => !busy)) {
      const ownMs = this.#waitMs(query);
      if (ownMs === 0) this.#load(query);
      else waitMs = Math.min(waitMs, ownMs);
    }
    if (waitMs < Infinity) this.#timer = setTimeout(() => this.#schedule(), Math.ceil(waitMs));
  }

  async #load(query) {
    Object.assign(query, { busy: true, startedAt: performance.now() });
    try {
      query.answer = await this.#get(query.method, query.fields);
      this.#answeredAt = Date.now();
      Object.assign(query, { error: null, failures: 0, answeredAt: this.#answeredAt });
    } catch (error) {
      Object.assign(query, { error, failures: query.failures + 1 });
      if (error.code && REFUSALS.includes(error.status)) query.answer = null;
    }
    Object.assign(query, { busy: false, endedAt: performance.now() });
    this.#changed();
    this.#schedule();
  }
}
