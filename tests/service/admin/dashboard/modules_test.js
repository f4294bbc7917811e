// The modules of the dashboard that need no browser, and the rules for its files.

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, it } from 'node:test';

import { DECIMAL_STEPS, ticksOf, TIME_STEPS_MS } from '../../../../service/admin/dashboard/axis.js';
import { bucketOf, CallWindow } from '../../../../service/admin/dashboard/call_window.js';
import * as format from '../../../../service/admin/dashboard/format.js';
import { Poller } from '../../../../service/admin/dashboard/poller.js';
import { HISTORY_MS, Rates } from '../../../../service/admin/dashboard/rates.js';
import { href, parseRoute } from '../../../../service/admin/dashboard/route.js';
import { layOut } from '../../../../service/admin/dashboard/wait_graph.js';

function served(folder) {
  const url = new URL(`../../../../${folder}/`, import.meta.url);
  return readdirSync(url).filter((name) => /\.(html|css|js|svg)$/.test(name)).map((name) => [name, readFileSync(new URL(name, url))]);
}

describe('The files', () => {
  it('have at most 130 kB together, without Chart.js', (t) => {
    const size = served('service/admin/dashboard').reduce((sum, [, content]) => sum + content.length, 0);
    t.diagnostic(`${size} bytes`);
    assert.ok(size <= 130_000, `${size} bytes`);
  });

  it('never parse text as HTML', () => {
    for (const [name, content] of served('service/admin/dashboard')) {
      assert.doesNotMatch(String(content), /(inner|outer|Adjacent|set)HTML|document\.write|DOMParser|ContextualFragment/, name);
    }
  });
});

describe('A window of calls', () => {
  const answer = (calls, ...silent) => ({
    unanswered: silent.map((node) => ({ node })),
    calls: [{ kind: 'cart', message: 'Add', calls_total: calls, errors_total: 0, ms_total: calls, buckets: [0, calls - 1, 1] }],
  });

  it('covers a minute, and begins anew when a node restarts, falls silent or returns', () => {
    const window = new CallWindow();
    const steps = [[0, answer(10)], [30, answer(40)], [70, answer(120)], [71, answer(50)], [72, answer(60, 'b')], [73, answer(900)], [75, answer(906)]];

    const seen = steps.map(([second, one]) => {
      window.add(one, second * 1000);
      return `${window.rows[0].calls_total} ${window.rows[0].per_second}`;
    });

    assert.deepEqual(seen, ['0 NaN', '30 1', '80 2', '0 NaN', '0 NaN', '0 NaN', '6 3']);
  });

  it('finds the bucket of a quantile', () => {
    assert.deepEqual([0, 0.99, 1].map((share) => bucketOf(answer(100).calls[0], share)), [1, 1, 2]);
    assert.equal(bucketOf({ buckets: [0, 0] }, 0.5), -1);
  });
});

describe('An axis', () => {
  it('has the smallest round step that fits', () => {
    assert.deepEqual([0.01, 1, 400, 401].map((max) => ticksOf({ min: 0, max }, DECIMAL_STEPS, 4)),
      [[0, 0.01], [0, 0.5, 1], [0, 100, 200, 300, 400], [0, 200, 400]]);
  });

  it('labels round times, and none where there is no room', () => {
    assert.deepEqual([3, 0].map((parts) => ticksOf({ min: 7000, max: 67_000 }, TIME_STEPS_MS, parts)), [[20_000, 40_000, 60_000], []]);
  });
});

describe('Rates', () => {
  const node = (name, seconds, asks, pid = 1) => ({ name, pid, uptime_ms: seconds * 1000, counts: { asks_total: asks, actors: 5 } });

  // Returns the cluster's rate after each answer; they are a second apart.
  function sums(...answers) {
    const rates = new Rates();
    answers.forEach((nodes, index) => rates.add({ time_ms: index * 1000, cost_ms: 1, nodes }));
    return rates.history.map((point) => point.rates.asks_total);
  }

  it('lose only the share of a node that leaves', () => {
    assert.deepEqual(sums([node('a', 1, 10), node('b', 1, 9000)], [node('a', 2, 20), node('b', 2, 9005)], [node('a', 3, 30)]), [undefined, 15, 10]);
  });

  it('have no spike when a node answers again', () => {
    assert.deepEqual(sums([node('a', 1, 9000)], [], [], [node('a', 4, 9030)]), [undefined, undefined, undefined, 10]);
  });

  it('have no spike when a node with a long past first answers', () => {
    assert.deepEqual(sums([node('a', 1, 10)], [node('a', 2, 20), node('b', 900, 9000)]), [undefined, 10]);
  });

  it('skip a restart, with another process id or the same', () => {
    assert.deepEqual(sums([node('a', 1, 10)], [node('a', 2, 9000, 2)], [node('a', 1, 9900, 2)], [node('a', 2, 9910, 2)]), [undefined, undefined, undefined, 10]);
  });

  it('skip a counter that has started again', () => {
    assert.deepEqual(sums([node('a', 1, 9000)], [node('a', 2, 3)], [node('a', 3, 13)]), [undefined, undefined, 10]);
  });

  it('leave a gap after a pause, and forget old points', () => {
    const rates = new Rates();
    const at = (seconds) => rates.add({ time_ms: seconds * 1000, cost_ms: 1, nodes: [node('a', seconds, seconds * 10)] });

    [1, 2, 100, 101, HISTORY_MS / 1000 + 2].forEach(at);

    assert.deepEqual(rates.history.map((point) => [point.time / 1000, point.rates.asks_total]), [[2, 10], [100, undefined], [101, 10], [302, undefined]]);
  });
});

describe('Poller', () => {
  const real = { setTimeout, clearTimeout, performance: Object.getOwnPropertyDescriptor(globalThis, 'performance') };
  let now, timers, requests, respond, poller;

  beforeEach(() => {
    [now, timers, requests, respond] = [0, new Set(), [], () => ({ cost_ms: 1, unanswered: [] })];
    globalThis.setTimeout = (callback, ms) => [...timers.add({ callback, at: now + ms })].at(-1);
    globalThis.clearTimeout = (timer) => timers.delete(timer);
    Object.defineProperty(globalThis, 'performance', { configurable: true, value: { now: () => now } });
    poller = new Poller(async (method) => {
      requests.push(`${method} ${now / 1000}`);
      return respond(method);
    }, () => {});
  });

  afterEach(() => {
    Object.assign(globalThis, { setTimeout: real.setTimeout, clearTimeout: real.clearTimeout });
    Object.defineProperty(globalThis, 'performance', real.performance);
  });

  async function passUntil(seconds) {
    for (;;) {
      await new Promise(setImmediate);
      const [next] = [...timers].sort((a, b) => a.at - b.at);
      now = Math.min(next?.at ?? Infinity, seconds * 1000);
      if (next?.at !== now) return;
      timers.delete(next);
      next.callback();
    }
  }

  const show = (...methods) => poller.track((query) => methods.map((method) => query(method)));
  const failWith = (status, code) => () => Promise.reject(Object.assign(new Error('no'), { status, code }));

  it('asks once a second, and only for what was drawn last', async () => {
    show('a', 'a');
    await passUntil(2.5);
    show('b');
    await passUntil(4);

    assert.deepEqual(requests, ['a 0', 'a 1', 'a 2', 'b 2.5', 'b 3.5']);
  });

  it('pauses for a hundred times the cost of the whole page', async () => {
    respond = (method) => ({ cost_ms: method === 'a' ? 30 : 20, unanswered: [] });

    show('a', 'b');
    await passUntil(9);

    assert.deepEqual(requests, ['a 0', 'b 0', 'a 5', 'b 5']);
  });

  it('sends nothing while it is inactive, and keeps the pause afterwards', async () => {
    respond = () => ({ cost_ms: 100, unanswered: [] });
    show('a');

    for (const [active, until] of [[false, 3], [true, 11], [false, 100], [true, 101]]) {
      poller.setActive(active);
      await passUntil(until);
    }

    assert.deepEqual(requests, ['a 0', 'a 10', 'a 100']);
  });

  it('backs off up to 30 s while the node is gone, and keeps the last answer', async () => {
    const [result] = show('a');
    await passUntil(0.5);
    const working = respond;

    respond = failWith(0, '');
    await passUntil(70);
    assert.ok(poller.stale.since && result.answer);
    respond = working;
    await passUntil(93);

    assert.deepEqual(requests.map((request) => Number(request.slice(2))), [0, 1, 2, 4, 8, 16, 32, 62, 92, 93]);
    assert.equal(poller.stale, null);
  });

  it('drops the answer about a thing that is gone, which is not staleness', async () => {
    const [result] = show('a');
    await passUntil(0.5);

    respond = failWith(404, 'NOT_FOUND');
    await passUntil(1.5);

    assert.deepEqual([result.answer, result.error.status, poller.stale], [null, 404, null]);
  });

  it('does not call a new token refused while one of its requests is under way', async () => {
    respond = failWith(401, 'UNAUTHENTICATED');
    show('a', 'b');
    await passUntil(0.1);
    assert.ok(poller.unauthorized);

    respond = (method) => (method === 'a' ? { cost_ms: 1, unanswered: [] } : new Promise(() => {}));
    poller.refresh();
    await passUntil(0.2);

    assert.ok(!poller.unauthorized);
  });

  it('loads a new query once while it is paused', async () => {
    poller.paused = true;

    show('a');
    await passUntil(10);

    assert.deepEqual(requests, ['a 0']);
  });
});

describe('The wait-for graph', () => {
  const wait = (target, waitsFor, more) => ({ node: 'n1', target, waits_for: waitsFor, waits_for_node: '', in_cycle: false, ...more });
  const cells = ({ vertices }) => Object.fromEntries(vertices.map(({ id, column, row }) => [id, `${column},${row}`]));

  it('puts a cycle first, in one row with one edge that leads back', () => {
    const waits = [wait('a/1', 'a/2'), wait('/in', 'c/1'), ...[[1, 2], [2, 3], [3, 1]].map(([a, b]) => wait(`c/${a}`, `c/${b}`, { in_cycle: true }))];

    const layout = layOut(waits);

    assert.deepEqual(cells(layout), { 'n1 /in': '0,0', 'c/1': '1,0', 'c/2': '2,0', 'c/3': '3,0', 'a/1': '0,1', 'a/2': '1,1' });
    assert.deepEqual(layout.edges.filter((edge) => edge.isBack).map((edge) => edge.from.id), ['c/3']);
    assert.deepEqual(cells(layOut(waits.reverse())), cells(layout));
  });

  it('keeps actors with one path on two nodes apart', () => {
    const layout = layOut([wait('/a', 'g/1'), wait('/a', 'g/1', { node: 'n2' }), wait('/sleeper', '')]);

    assert.deepEqual(cells(layout), { 'n1 /a': '0,0', 'n2 /a': '0,1', 'g/1': '1,0' });
  });
});

describe('Routes and formats', () => {
  it('carry any name through a link', () => {
    const target = 'cart/a b+c&d=e#f?g%20\n/ü';
    assert.deepEqual(parseRoute(href('grains', { target, after: '' })), { page: 'grains', fields: { target } });
    assert.deepEqual(['', '#', '#Map/', '#/map?%'].map((hash) => parseRoute(hash).page), ['overview', 'overview', 'map', 'map']);
  });

  it('change the unit where rounding would reach the next one', () => {
    assert.deepEqual([0, 0.004, 0.25, 999.4, 999.6, 1_234_567, NaN].map(format.compact), ['0', '0', '0.25', '999', '1k', '1.23M', '–']);
    assert.deepEqual([0.034, 999.7, 59_990, 3_599_900, 9e7, undefined].map(format.duration), ['34 µs', '1 s', '1 min 00 s', '1 h 00 min', '1 d 1 h', '–']);
    assert.deepEqual([0, 1536, 2 ** 30].map(format.bytes), ['0 B', '1.5 KiB', '1 GiB']);
  });
});
