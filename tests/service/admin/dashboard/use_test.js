// Chromium uses the dashboard of a quiet node (shop_node.cc), whose only calls are those of the test. Screenshots are left
// in build/dashboard.
//
//   node use_test.js BUILD_FOLDER

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';

import { factOf, launch, nextCalls, openTab, OUTPUT, rowsOf, unexpected } from './browser.js';
import { eventually, startNode } from './processes.js';

const data = mkdtempSync(join(tmpdir(), 'quern-dashboard-'));
const ENV = {
  SHOP_QUIET: 'yes', SHOP_SCHEDULES: 'yes', SHOP_SLEEPERS: 'yes', QUERN_ADMIN_WRITABLE: 'yes', QUERN_HTTP_LISTEN: '127.0.0.1:0',
  QUERN_DATA: data, QUERN_NODE: 'one',
};

let browser, node;
const tabs = [];

async function open(route = '') {
  tabs.push(await openTab(browser, `${node.url}#/${route}`));
  return tabs.at(-1);
}

const post = (url, body) => fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
const ask = (target, message) => eventually(async () => assert.ok((await post(`${node.url}api/v1/ask`, { target, message })).ok));
const legendOf = (tab, title) => tab.locator('.chart').filter({ has: tab.getByRole('heading', { name: new RegExp(`^${title}`) }) }).locator('.legend b').allInnerTexts();

describe('The dashboard of a quiet node', () => {
  before(async () => {
    [browser, node] = await Promise.all([launch(), startNode(process.argv[2], ENV)]);
    await eventually(async () => assert.ok((await fetch(`${node.url}ready`)).ok && node.httpUrl()));
  });

  afterEach(async () => {
    const faults = [...new Set(tabs.flatMap((tab) => tab.faults))];
    await Promise.all(tabs.splice(0).map((tab) => tab.close()));
    assert.deepEqual(faults, []);
  });

  after(async () => {
    await Promise.all([browser?.close(), node?.stop()]);
    rmSync(data, { recursive: true });
  });

  it('charts the calls through the HTTP port with their refusals, and nothing when they end', async () => {
    const tab = await open();
    const refresh = async () => {
      const [response] = await Promise.all([tab.waitForResponse(/\/overview/), tab.getByRole('button', { name: 'Refresh now' }).click()]);
      return (await response.json()).nodes[0].uptime_ms;
    };
    // The test decides when the page samples, so it knows the rates however slow the machine is.
    const ratesOver = async (work) => {
      const began = await refresh();
      await work();
      const seconds = (await refresh() - began) / 1000;
      return (...counts) => counts.map((count) => (count / seconds < 1 ? (count / seconds).toFixed(2) : (count / seconds).toPrecision(3))).map(Number);
    };
    const shows = (title, rates) => eventually(async () => assert.deepEqual((await legendOf(tab, title)).map((text) => Number(text.replace('k', 'e3'))), rates));
    await nextCalls(tab, 2);
    await tab.getByRole('button', { name: 'Pause' }).click();
    await tab.waitForLoadState('networkidle');

    const perSecond = await ratesOver(async () => {
      // The grain refuses a negative number, and the port refuses a text.
      for (const [items, times, status] of [[1, 25, 200], [-1, 10, 409], ['many', 5, 400]]) {
        for (let i = 0; i < times; i++) assert.equal((await post(`${node.httpUrl()}/v1/cart/a/Add`, { items })).status, status);
      }
    });

    await shows('Calls per second', perSecond(40, 10, 5));
    await shows('HTTP requests per second', perSecond(40, 15, 0));
    await tab.screenshot({ path: join(OUTPUT, 'overview-http.png') });
    await ratesOver(() => {});
    await shows('Calls per second', [0, 0, 0]);
    await tab.goto(`${node.url}#/calls`);
    await tab.getByText('the HTTP port has also refused 5 requests').waitFor();
  });

  it('counts the start of a workflow as a call, and not the messages of its steps', async () => {
    const messagesOf = async (tab) => (await rowsOf(tab, 'Calls by kind and message')).filter((row) => row.Kind === 'reminder').map((row) => row.Message);
    await ask('reminder/a', 'Remind');
    const tab = await open('calls?own=yes');
    await eventually(async () => assert.ok((await messagesOf(tab)).length > 1));

    await tab.getByRole('link', { name: 'Program' }).click();

    await eventually(async () => assert.deepEqual(await messagesOf(tab), ['Remind']));
  });

  it('finds a grain whose key ends with a space, and tells it from the one without', async () => {
    await ask('cart/spaced ', 'Add');
    const tab = await open('grains?kind=cart');

    await tab.getByLabel('Kind and key of a grain').fill('cart/spaced ');
    await tab.keyboard.press('Enter');

    assert.deepEqual([await factOf(tab, 'State'), await tab.locator('.panel h2').textContent()], ['active', 'cart/spaced ']);
    await tab.screenshot({ path: join(OUTPUT, 'grains-space.png') });
    await tab.locator('.hint a').click();
    await eventually(async () => assert.equal(await factOf(tab, 'State'), 'not active'));
  });

  it('opens the row that was pressed, although the list changes before the release', async () => {
    await ask('cart/row-z', 'Add');
    const tab = await open('grains?kind=cart&prefix=row-');
    await tab.getByRole('link', { name: 'cart/row-z' }).hover();
    await tab.mouse.down();

    await ask('cart/row-a', 'Add');
    await tab.waitForResponse(async (response) => (await response.text()).includes('row-a'));
    await nextCalls(tab, 1);
    await tab.mouse.up();

    assert.equal(await tab.locator('.panel h2').innerText(), 'cart/row-z');
    await tab.getByRole('row', { name: 'cart/row-a' }).getByRole('cell', { name: '0', exact: true }).click();
    await tab.locator('.panel h2', { hasText: 'cart/row-a' }).waitFor();
  });

  it('says what a waiting actor without a name is', async () => {
    const tab = await open('waits?min_ms=0');

    await eventually(async () => {
      const rows = await rowsOf(tab, 'Waiting handlers');
      assert.ok(rows.some((row) => /^shop::Waker \/\$/.test(row.Handler) && /^shop::Sleeper \/\$/.test(row['Waits for'])), JSON.stringify(rows));
      assert.deepEqual((await tab.locator('.vertex .name').allInnerTexts()).sort(), ['shop::Sleeper', 'shop::Waker']);
    });
    await tab.screenshot({ path: join(OUTPUT, 'waits-unnamed.png') });
  });

  it('answers a wrong address with a message', async () => {
    for (const route of ['grains?target=cart', 'actors?target=nowhere', 'hot-spots?sort=size', 'waits?min_ms=long',
      'timeline?after=noon', 'grains?node=other']) {
      const tab = await open(route);

      assert.match(await tab.getByRole('alert').first().innerText(), /\w+ \w+/, route);
      assert.deepEqual(unexpected(tab, /status of 40\d/), [], route);
      await tab.close();
    }
  });

  it('keeps the timeline in the data folder through a restart', async () => {
    await node.stop();
    node = await startNode(process.argv[2], ENV);
    const tab = await open('timeline');

    await eventually(async () => {
      const events = (await rowsOf(tab, 'Events')).map((row) => `${row.Event} ${row.Subject}`);
      assert.deepEqual(events.filter((one) => /^(joined|left)/.test(one)), ['joined one is active', 'left one has left on purpose', 'joined one is active']);
      assert.ok(events.some((one) => one.startsWith('change reminder/a')), events.join('\n'));
    });
  });
});
