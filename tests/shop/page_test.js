// Chromium visits the page of samples/shop. The cases share one node. Screenshots are left in build/dashboard.
//
//   node page_test.js BUILD_FOLDER

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';

import { launch, openTab, OUTPUT } from '../dashboard/browser.js';
import { eventually, start } from '../dashboard/processes.js';

const PROGRAM = join(process.argv[2], 'samples/shop/shop');
const LIVE_MS = 15_000;
const STARTING = 'this node is starting: try another one'; // with the status 503, from binding the port until the node has joined

let browser, data, node, url;
const tabs = [];

async function startShop(listen, program = PROGRAM) {
  node = await start(program, [], /open at (http:\S+)/, { QUERN_DATA: data, QUERN_HTTP_LISTEN: listen });
  url = `${node.match[1]}/`;
}

async function open(customer, options) {
  const tab = await openTab(browser, url, options);
  tabs.push(tab);
  await tab.getByText('Live').waitFor();
  await tab.getByLabel('Customer').fill(customer);
  return tab;
}

const shows = (tab, selector, pattern) => eventually(async () => assert.match(await tab.locator(selector).innerText(), pattern), LIVE_MS);
const deposit = (tab) => tab.getByRole('button', { name: 'Add €20' }).click();

async function checkOut(tab, items) {
  for (const [product, count] of Object.entries(items)) await tab.getByLabel(product, { exact: true }).fill(String(count));
  await tab.getByRole('button', { name: 'Check out' }).click();
  await eventually(async () => assert.equal(await tab.getByLabel(Object.keys(items)[0], { exact: true }).inputValue(), ''));
}

describe('The page of the shop', () => {
  before(async () => {
    data = mkdtempSync(join(tmpdir(), 'quern-shop-'));
    await startShop('127.0.0.1:0');
    browser = await launch();
  });
  afterEach(async () => {
    const faults = tabs.flatMap((tab) => tab.faults);
    await Promise.all(tabs.splice(0).map((tab) => tab.close()));
    assert.deepEqual(faults, []);
  });
  after(async () => {
    await browser?.close();
    await node?.stop();
    rmSync(data, { recursive: true, force: true });
  });

  it('shows a checkout of one tab in another', async () => {
    const [buyer, watcher] = [await open('alice'), await open('alice')];
    await shows(watcher, '#products', /30 in stock/);

    await deposit(buyer);
    await checkOut(buyer, { tea: 2, coffee: 1 });

    await shows(watcher, '#orders', /alice\s.*1 × coffee, 2 × tea\s+Paid €18\.00/);
    await shows(watcher, '#products', /19 in stock[^]*28 in stock/);
    await shows(watcher, '#balance', /^€2\.00$/);
    await shows(watcher, '#entries', /Charged[^]*−€18\.00[^]*Deposited[^]*\+€20\.00/);
  });

  it('works in ten tabs, which have six connections together', async () => {
    const profile = await browser.newContext();
    const ten = [];
    for (let i = 0; i < 10; i++) {
      const tab = await profile.newPage();
      await tab.goto(url);
      await shows(tab, '#link', /Live/);
      await tab.getByLabel('Customer').fill('erin');
      ten.push(tab);
    }

    await deposit(ten[9]);
    for (const tab of ten) await shows(tab, '#balance', /^€20\.00$/);
    await ten.shift().close();
    await deposit(ten[0]);

    for (const tab of ten) await shows(tab, '#balance', /^€40\.00$/);
    await profile.close();
  });

  it('names the reason of a refusal', async () => {
    const tab = await open('bob');

    await checkOut(tab, { teapot: 1 });
    await shows(tab, '#orders', /1 × teapot\s+Declined/);
    await checkOut(tab, { teapot: 4 });

    await shows(tab, '#orders', /4 × teapot\s+Out of stock/);
    await shows(tab, '#products', /€35\.00 · 3 in stock/);
  });

  it('keeps names as text', async () => {
    for (const name of ['<b>x</b>', '..', 'a/b?c=1&d#e+%20 "é"']) {
      const tab = await open(name);

      await deposit(tab);
      await checkOut(tab, { tea: 1 });

      await shows(tab, '#balance', /^€15\.50$/);
      await tab.locator('#orders li', { hasText: name }).getByText('Paid').waitFor();
      assert.equal(await tab.locator('b').count(), 0);
    }
  });

  it('pays once if the answer to a deposit is lost', async () => {
    const tab = await open('carol');
    await tab.route(/Deposit/, async (route) => {
      await route.fetch();
      await route.abort();
    }, { times: 1 });
    const repeated = tab.waitForResponse(/Deposit/);

    await deposit(tab);

    assert.equal(await (await repeated).json(), 2000);
    await shows(tab, '#balance', /^€20\.00$/);
    assert.match(tab.faults.splice(0).join(), /ERR_FAILED/);
  });

  it('repeats a call that a starting node has refused', async () => {
    const tab = await open('frank');
    const refusal = { error: { code: 'UNAVAILABLE', message: STARTING, source: 'quern' } };
    await tab.route(/Deposit/, (route) => route.fulfill({ status: 503, json: refusal }), { times: 1 });

    await deposit(tab);

    await shows(tab, '#balance', /^€20\.00$/);
    assert.equal(await tab.locator('#problem').innerText(), '');
    assert.match(tab.faults.splice(0).join(), /status of 503/);
  });

  it('fits a phone and a desktop, in both themes', async () => {
    const backgrounds = new Set();
    for (const [colorScheme, width] of [['light', 1100], ['dark', 390]]) {
      const tab = await open('alice', { colorScheme, viewport: { width, height: 800 } });
      if (width < 400) {
        await tab.getByLabel('Customer').fill('W'.repeat(60));
        await checkOut(tab, { tea: 1 });
        await tab.getByLabel('Customer').fill('alice');
        await shows(tab, '#orders', /W{60}/);
      }
      await shows(tab, '#entries', /Charged/);
      await shows(tab, '#orders', /Paid/);

      await tab.screenshot({ path: join(OUTPUT, `shop-${colorScheme}-${width}.png`), fullPage: true });
      assert.equal(await tab.evaluate(() => document.documentElement.scrollWidth), width);
      backgrounds.add(await tab.evaluate(() => getComputedStyle(document.body).backgroundColor));
    }
    assert.equal(backgrounds.size, 2);
  });

  it('continues after its node was killed', async () => {
    const watcher = await open('dana');
    const refusals = [];
    watcher.on('response', (response) => response.status() >= 400 && refusals.push(response));

    await node.stop('SIGKILL');
    await watcher.getByText('Reconnecting').waitFor();
    await startShop(new URL(url).host);
    await watcher.getByText('Live').waitFor();
    await deposit(await open('dana'));

    await shows(watcher, '#balance', /^€20\.00$/);
    for (const refusal of refusals) assert.equal((await refusal.json()).error.message, STARTING);
    assert.deepEqual(watcher.faults.splice(0).filter((fault) => !/net::ERR_|status of 503/.test(fault)), []);
  });

  it('refunds an order of the market', async () => {
    await node.stop();
    rmSync(data, { recursive: true });
    await startShop('127.0.0.1:0', join(process.argv[2], 'samples/market/market'));
    const tab = await open('alice');
    await deposit(tab);
    await checkOut(tab, { tea: 2 });
    await shows(tab, '#products', /28 in stock/);

    await tab.getByRole('button', { name: 'Refund' }).click();
    await tab.getByRole('button', { name: 'Approve' }).waitFor();
    await tab.screenshot({ path: join(OUTPUT, 'market.png') });
    await tab.getByRole('button', { name: 'Approve' }).click();

    await shows(tab, '#orders', /Refunded/);
    await shows(tab, '#products', /30 in stock/);
  });
});
