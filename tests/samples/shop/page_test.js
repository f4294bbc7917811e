// Chromium visits the page of samples/shop and samples/market. The cases of each share one node. Screenshots are left in build/dashboard.
//
//   node page_test.js BUILD_FOLDER

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import http from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';

import { launch, openTab, OUTPUT, unexpected } from '../../service/admin/dashboard/browser.js';
import { eventually, start } from '../../service/admin/dashboard/processes.js';

const PROGRAM = join(process.argv[2], 'samples/shop/shop');
const LIVE_MS = 15_000;
const DOUBLE_CLICK_MS = 500; // as in page.html
const STARTING = 'this node is starting: try another one'; // with the status 503, from binding the port until the node has joined

let browser, data, node, url;
const tabs = [];

async function startShop(listen, program = PROGRAM, args = []) {
  node = await start(program, args, /open at (http:\S+)/, { QUERN_DATA: data, QUERN_HTTP_LISTEN: listen, no_proxy: '*' });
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

before(async () => (browser = await launch()));
after(() => browser?.close());

// Gives the cases of a suite a node with an empty store. A case fails if it leaves a fault in one of its tabs.
function withNode(startNode) {
  before(() => {
    data = mkdtempSync(join(tmpdir(), 'quern-shop-'));
    return startNode();
  });
  afterEach(async () => {
    const faults = tabs.flatMap((tab) => tab.faults);
    await Promise.all(tabs.splice(0).map((tab) => tab.close()));
    assert.deepEqual(faults, []);
  });
  after(async () => {
    await node?.stop();
    rmSync(data, { recursive: true, force: true });
  });
}

describe('The page of the shop', () => {
  withNode(() => startShop('127.0.0.1:0'));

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
});

// Calls the service as curl does, and returns the status and the reply.
async function post(path, body = {}) {
  const response = await fetch(`${url}v1/${path}`, { method: 'POST', body: JSON.stringify(body) });
  return [response.status, response.status === 204 ? null : await response.json()];
}

async function refusal(path, body) {
  const [status, reply] = await post(path, body);
  return `${status} ${reply?.error?.message}`;
}

const balanceOf = async (customer) => (await post(`wallet/${customer}/GetStatement`))[1].cents;

// Places an order of one piece, by default with the name of its customer as its id.
async function buy(customer, { id = customer, product = 'tea' } = {}) {
  await post(`wallet/${encodeURIComponent(customer)}/Deposit`, { cents: 900 });
  assert.equal((await post(`order/Checkout?key=${encodeURIComponent(id)}`, { customer, items: { [product]: 1 } }))[0], 200);
}

const orderOf = (tab, customer) => tab.locator('#orders li', { hasText: customer });
const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const isIdle = (tab) => button(tab, 'Add €20').click({ trial: true });

// Returns the idempotency keys of a tab's further calls whose URL matches.
function keysOf(tab, pattern) {
  const keys = [];
  tab.on('request', (request) => pattern.test(request.url()) && keys.push(request.headers()['idempotency-key']));
  return keys;
}

// Lets the next matching call reach the node, and holds its answer back. `handled` resolves with a function that delivers it.
async function holdAnswer(tab, pattern) {
  const { promise: handled, resolve } = Promise.withResolvers();
  await tab.route(pattern, async (route) => {
    const response = await route.fetch();
    resolve(() => route.fulfill({ response }));
  }, { times: 1 });
  return { handled };
}

// Holds the page's next timer of this length, and returns a function that fires it. Its other timers run as usual, which its reads need.
async function holdTimer(tab, milliseconds) {
  await tab.evaluate((held) => {
    const real = setTimeout;
    window.setTimeout = (fire, ms) => (ms === held && !window.fireHeld ? (window.fireHeld = fire) : real(fire, ms));
  }, milliseconds);
  return () => tab.evaluate(() => window.fireHeld());
}

describe('The page of the market', () => {
  // It declines the customer `declined`, and answers the others once `opened` has resolved.
  const provider = { payments: [], opened: null };
  const server = http.createServer(async (request, response) => {
    const payment = await new Response(request).json();
    provider.payments.push(payment);
    await provider.opened;
    response.writeHead(payment.checkout.customer === 'declined' ? 402 : 200).end();
  });
  withNode(async () => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    await startShop('127.0.0.1:0', join(process.argv[2], 'samples/market/market'), ['--provider', `http://127.0.0.1:${server.address().port}/`]);
  });
  after(() => server.close().closeAllConnections());

  it('deposits and buys once for a double click, and again for a further click', async () => {
    const tab = await open('ada');

    await button(tab, 'Add €20').dblclick({ delay: 60 });
    await isIdle(tab);
    assert.equal(await balanceOf('ada'), 2000);
    await tab.getByLabel('tea', { exact: true }).fill('1');
    await button(tab, 'Check out').dblclick();
    await deposit(tab);

    await shows(tab, '#balance', /^€35\.50$/);
    assert.equal(await orderOf(tab, 'ada').count(), 1);
  });

  it('deposits once for two taps, although the first has its answer', async () => {
    const tab = await open('ben');
    const endDoubleClick = await holdTimer(tab, DOUBLE_CLICK_MS);
    const keys = keysOf(tab, /Deposit/);

    await deposit(tab);
    await eventually(async () => assert.equal(await tab.evaluate(() => sessionStorage.intent), undefined));
    await shows(tab, '#balance', /^€20\.00$/);
    await button(tab, 'Add €20').click({ force: true });
    await endDoubleClick();

    await isIdle(tab);
    assert.equal(keys.length, 1);
  });

  it('only requests a refund for a double click, however slow', async () => {
    await buy('cleo');
    const tab = await open('cleo');
    const keys = keysOf(tab, /RequestRefund|Decide/);

    await button(orderOf(tab, 'cleo'), 'Refund').click();
    await button(orderOf(tab, 'cleo'), 'Reject').click({ trial: true });
    await tab.mouse.down({ clickCount: 2 });
    await tab.mouse.up({ clickCount: 2 });

    await isIdle(tab);
    assert.equal(keys.length, 1);
    assert.deepEqual(await orderOf(tab, 'cleo').getByRole('button').allInnerTexts(), ['Approve', 'Reject']);
  });

  it('takes one decision about a refund, also from two tabs', async () => {
    const paying = Promise.withResolvers();
    provider.opened = paying.promise;
    await buy('dora', { product: 'coffee' });
    await post('refund/dora/RequestRefund');
    const [tab, late] = [await open('dora'), await open('dora')];
    await shows(tab, '#products', /19 in stock/);
    const { promise: rejection, resolve } = Promise.withResolvers();
    await late.route(/Decide/, resolve);
    await button(orderOf(late, 'dora'), 'Reject').click();

    await button(orderOf(tab, 'dora'), 'Approve').dblclick();
    await orderOf(tab, 'dora').getByText('approved, and being paid').waitFor();
    await (await rejection).continue();

    await shows(late, '#problem', /^Reject for dora: the refund of this order has been decided already$/);
    assert.deepEqual(unexpected(late, /status of 4/), []);
    assert.equal(await orderOf(tab, 'dora').getByRole('button').count(), 0);
    for (const path of ['refund/dora/Decide', 'refund/Decide?key=dora', 'refund/dora/RequestRefund'])
      assert.match(await refusal(path), /^4.* decided already/);
    paying.resolve();
    await orderOf(late, 'dora').getByText('Refunded', { exact: true }).waitFor();
    await shows(tab, '#products', /20 in stock/);
    assert.deepEqual(provider.payments.map(Object.keys), [['id', 'checkout', 'placed', 'stage', 'cents']]);
  });

  it('says why a refund was not paid', async () => {
    const tab = await open('emil');
    for (const [customer, id, label, why] of [['<i>emil</i> & "é"', '..', 'Reject', 'the refund was rejected'],
                                              ['declined', 'a/b?c', 'Approve', 'the provider has declined']]) {
      await buy(customer, { id });
      assert.equal((await post(`refund/RequestRefund?key=${encodeURIComponent(id)}`))[0], 204);

      await button(orderOf(tab, customer), label).click();

      await orderOf(tab, customer).getByText(why).waitFor();
      assert.equal(await orderOf(tab, customer).getByRole('button').count(), 0);
      assert.match(await refusal(`refund/AwaitResult?key=${encodeURIComponent(id)}`), new RegExp(`^4.* ${why}`));
    }
  });

  it('refuses a refund or a decision that comes too early, without effects', async () => {
    for (const path of ['refund/finn/RequestRefund', 'refund/RequestRefund?key=finn', 'refund/finn/Decide'])
      assert.equal(await refusal(path), '404 there is no such order');
    await buy('finn');
    assert.match(await refusal('refund/finn/Decide', { approved: false }), /^4.* no refund of this order has been requested/);
    const tab = await open('finn');

    await button(orderOf(tab, 'finn'), 'Refund').click();
    await button(orderOf(tab, 'finn'), 'Approve').click();

    await orderOf(tab, 'finn').getByText('Refunded', { exact: true }).waitFor();
  });

  it('shows only the wallet of the customer that is typed, buys nothing at Enter, and keeps the name', async () => {
    await post('wallet/gus/Deposit', { cents: 700 });
    await post('wallet/hana/Deposit', { cents: 1100 });
    const tab = await open('gus');
    await shows(tab, '#balance', /^€7\.00$/);
    await tab.getByLabel('tea', { exact: true }).fill('1');
    const checkouts = keysOf(tab, /Checkout/);
    const slow = await holdAnswer(tab, /GetStatement\?key=nobody/);

    await tab.getByLabel('Customer').fill('nobody');
    const deliver = await slow.handled;
    assert.deepEqual([await tab.locator('#balance').innerText(), await tab.locator('#entries li').count()], ['…', 0]);
    await tab.getByLabel('Customer').fill(' hana ');
    await tab.getByLabel('Customer').press('Enter');
    await shows(tab, '#balance', /^€11\.00$/);
    await deliver();
    await isIdle(tab);

    assert.equal(await tab.locator('#balance').innerText(), '€11.00');
    await tab.reload();
    await shows(tab, '#balance', /^€11\.00$/);
    assert.equal(await tab.getByLabel('Customer').inputValue(), ' hana ');
    assert.deepEqual(checkouts, []);
    await tab.getByLabel('tea', { exact: true }).fill('1');
    await tab.getByLabel('Customer').fill(' ');
    assert.ok((await button(tab, 'Add €20').isDisabled()) && (await button(tab, 'Check out').isDisabled()));
  });

  it('finishes a checkout once if the page is reloaded before its answer', async () => {
    await post('wallet/ida/Deposit', { cents: 2000 });
    const tab = await open('ida');
    const keys = keysOf(tab, /Checkout/);
    const lost = await holdAnswer(tab, /Checkout/);
    await tab.getByLabel('tea', { exact: true }).fill('1');
    await button(tab, 'Check out').click();
    await lost.handled;

    await tab.reload();
    await isIdle(tab);

    assert.deepEqual(keys, [keys[0], keys[0]]);
    assert.deepEqual([await balanceOf('ida'), await tab.locator('#problem').textContent()], [1550, '']);
  });

  it('repeats a call after an error of a proxy, but not once its key may have expired', async () => {
    const tab = await open('jon');
    const keys = keysOf(tab, /Deposit/);
    await tab.route(/Deposit/, async (route) => {
      await route.fetch();
      await route.fulfill({ status: 500, body: '<h1>Oops</h1>' });
    });
    await deposit(tab);
    await eventually(() => assert.ok(keys.length >= 2));
    await shows(tab, '#problem', /^Deposit for jon: no answer yet/);

    await tab.clock.setSystemTime(Date.now() + 3_600_000);

    await shows(tab, '#problem', /Check whether it was done/);
    assert.deepEqual([new Set(keys).size, await balanceOf('jon')], [1, 2000]);
    assert.deepEqual(unexpected(tab, /status of 500/), []);
  });

  it('keeps a click that has begun before a live update', async () => {
    await buy('kai');
    await buy('kim');
    const tab = await open('kim');
    await button(orderOf(tab, 'kim'), 'Refund').hover();

    await tab.mouse.down();
    await post('refund/kai/RequestRefund');
    await orderOf(tab, 'kai').getByText('Refunding').waitFor();
    await tab.mouse.up();

    await button(orderOf(tab, 'kim'), 'Approve').waitFor();
  });

  it('lists a waiting refund on the next day, behind any number of later orders', async () => {
    await buy('lena');
    await post('refund/lena/RequestRefund');
    for (let i = 0; i < 20; i++) await buy('W'.repeat(i ? 3 : 60), { id: `later-${i}`, product: i % 2 ? 'tea' : 'coffee' });
    const tab = await open('lena');

    await tab.clock.setSystemTime(Date.now() + 86_400_000);
    await tab.reload();

    await button(orderOf(tab, 'lena'), 'Approve').waitFor();
    assert.equal(await orderOf(tab, 'finn').count(), 0);
    await button(tab, 'Show more').dblclick();
    await orderOf(tab, 'finn').waitFor();
    assert.equal(await orderOf(tab, 'lena').count(), 1);
    await tab.screenshot({ path: join(OUTPUT, 'market.png'), fullPage: true });
  });

  it('shows an error where the user looks, also on a phone', async () => {
    const tab = await open('lena', { viewport: { width: 340, height: 640 }, colorScheme: 'dark' });
    const error = { code: 'DEADLINE_EXCEEDED', message: 'read the state to learn what was done', source: 'handler', reason: 'final' };
    await tab.route(/Decide/, (route) => route.fulfill({ status: 504, json: { error } }));

    await button(orderOf(tab, 'lena'), 'Approve').click();

    await shows(tab, '#problem', /^Approve for lena: read the state/);
    const { y, height } = await tab.locator('#problem').boundingBox();
    assert.ok(y >= 0 && y + height <= 640 && (await tab.evaluate(() => scrollY)) > 640);
    assert.equal(await tab.evaluate(() => document.documentElement.scrollWidth), 340);
    await tab.screenshot({ path: join(OUTPUT, 'market-error-340.png') });
    await button(tab, 'Close').click();
    assert.ok(await tab.locator('#problem').isHidden());
    assert.deepEqual(unexpected(tab, /status of 504/), []);
  });
});
