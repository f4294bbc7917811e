// A search for workflows with a filter. It may have to read a whole store, so it continues by itself for a while, and is
// repeated only at a click. One that has cost little is polled like any other list.

import { get } from './api.js';
import { parseRoute } from './route.js';

const ROWS = 50;
const SEARCH_MS_MAX = 20_000;
const POLLED_COST_MS_MAX = 25;

let search = null; // {key, answer, error, isBusy, isFull, isPolled, endedAt, proceed}

export function forgetSearch() {
  search = null;
}

addEventListener('hashchange', () => parseRoute(location.hash).page === 'workflows' || forgetSearch());

// Returns {answer, error} as page.query() does. A search that is not polled also has isBusy, endedAt and proceed().
export function searched(page, fields) {
  const key = JSON.stringify(fields);
  if (search?.key !== key) {
    const fresh = search = { key, proceed: () => run(page, fresh, fields).then(page.redraw) };
    fresh.proceed();
  }
  const polled = search.isPolled && page.query('workflows', fields);
  return polled && (polled.answer || polled.error) ? polled : search;
}

async function run(page, own, fields) {
  const until = performance.now() + SEARCH_MS_MAX;
  Object.assign(own, { isBusy: true, error: null });
  try {
    do {
      const before = own.answer;
      const rows = before?.workflows ?? [];
      const answer = await get('workflows', { ...fields, after: before?.next ?? fields.after, limit: ROWS - rows.length });
      own.answer = { ...answer, workflows: [...rows, ...answer.workflows], searched: answer.searched + (before?.searched ?? 0) };
      own.isFull = own.answer.workflows.length === ROWS;
      own.isPolled = !before && answer.cost_ms <= POLLED_COST_MS_MAX && (own.isFull || !answer.next);
      page.redraw();
    } while (own.answer.next && !own.isFull && search === own && performance.now() < until);
  } catch (error) {
    // The poller asks for a token, and repeats a first request that has failed.
    Object.assign(own, { error, isPolled: !own.answer });
  }
  Object.assign(own, { isBusy: false, endedAt: Date.now() });
}
