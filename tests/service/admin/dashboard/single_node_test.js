// Chromium visits the dashboard of single nodes (shop_node.cc). Each case starts a node with the settings that it needs.
// Screenshots are left in build/dashboard.
//
//   node single_node_test.js BUILD_FOLDER

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';

import { factOf, launch, nextCalls, openTab, OUTPUT, rowsOf, unexpected } from './browser.js';
import { eventually, MARKUP, startNode, startProxy } from './processes.js';

let browser;
const tabs = [];
const servers = [];

async function start(env) {
  servers.push(await startNode(process.argv[2], env));
  return servers.at(-1);
}

async function open(url, route = '') {
  tabs.push(await openTab(browser, `${url}#/${route}`));
  return tabs.at(-1);
}

describe('The dashboard of a single node', () => {
  before(async () => {
    browser = await launch();
  });

  // The tabs close first, because they would report the failed polls of a stopped node.
  afterEach(async () => {
    const faults = [...new Set(tabs.flatMap((tab) => tab.faults))];
    await Promise.all(tabs.splice(0).map((tab) => tab.close()));
    await Promise.all(servers.splice(0).map((server) => server.stop()));
    assert.deepEqual(faults, []);
  });

  after(() => browser?.close());

  it('shows a stored state as text, and reads it only at a click', async () => {
    const node = await start({ SHOP_WISHES: 'yes', QUERN_ADMIN_WRITABLE: 'yes' });
    const target = `wishes/Zoë /${MARKUP}`;
    const wish = (text) => eventually(async () => assert.ok((await fetch(`${node.url}api/v1/ask`, {
      method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ target, message: 'Wish', body: JSON.stringify({ text }) }),
    })).ok));
    const tab = await open(node.url, `grains?target=${encodeURIComponent(target)}`);
    const stored = tab.getByRole('region', { name: 'Stored state' });
    await stored.getByRole('button', { name: 'Show' }).click();
    assert.match(await stored.getByRole('alert').innerText(), /has no stored state/);
    await wish(`${MARKUP}\u202e`);

    await stored.getByRole('button', { name: 'Read again' }).click();

    const json = await stored.locator('pre').innerText();
    assert.deepEqual([JSON.parse(json), json.includes('\u202e')], [{ all: [{ text: `${MARKUP}\u202e` }] }, false]);
    assert.deepEqual([await factOf(tab, 'Schema version'), await factOf(tab, 'Marks')], ['3', `${MARKUP}: 1`]);
    assert.equal(await tab.locator('main img').count(), 0);
    await nextCalls(tab, 4);
    assert.equal(tab.calls.filter((url) => url.pathname.endsWith('/state')).length, 2);
    await tab.screenshot({ path: join(OUTPUT, 'grains-state.png') });
    await tab.goto(`${node.url}#/grains?target=wishes/other`);
    await stored.getByRole('button', { name: 'Show' }).waitFor();
    assert.equal(await stored.locator('pre').count(), 0);
    assert.deepEqual(unexpected(tab, /status of 404.*state/), []);
  });

  it('shows the version of the program, the store, and Quern’s own parts only on request', async () => {
    const node = await start({ SHOP_SCHEDULES: '1', SHOP_WISHES: '1', QUERN_ADMIN_WRITABLE: 'yes', QUERN_APP_VERSION: MARKUP });
    const tab = await open(node.url);
    await eventually(async () => assert.equal((await rowsOf(tab, 'Nodes'))[0]['App version'], MARKUP));

    for (const [route, ours, own] of [['actors', 'shop::Shopper', /^quern::/], ['calls', 'cart', /^quern\.schedules$/]]) {
      await tab.goto(`${node.url}#/${route}`);
      await tab.getByText(ours, { exact: true }).waitFor();
      assert.equal(await tab.getByText(own).count(), 0);
      await tab.getByRole('link', { name: 'With Quern’s own' }).click();
      await tab.getByText(own).first().waitFor();
    }

    const legend = tab.locator('.chart', { hasText: 'Latency of the store' }).locator('.legend b');
    const body = JSON.stringify({ target: 'wishes/a', message: 'Wish', body: '{}' });
    await eventually(async () => {
      await fetch(`${node.url}api/v1/ask`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body });
      assert.match(await legend.innerText(), /[1-9].* (µ|m)?s/);
    });
    await tab.screenshot({ path: join(OUTPUT, 'calls-with-store.png') });
  });

  it('lists a workflow, shows its steps, and cancels it', async () => {
    const node = await start({ SHOP_SCHEDULES: '1', QUERN_ADMIN_WRITABLE: 'yes' });
    const body = JSON.stringify({ target: 'reminder/a', message: 'Remind', body: JSON.stringify({ what: MARKUP }) });
    await eventually(async () =>
      assert.ok((await fetch(`${node.url}api/v1/ask`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body })).ok));
    const tab = await open(node.url, 'workflows');
    await eventually(async () => assert.equal((await rowsOf(tab, 'Workflows'))[0].Step, MARKUP));

    await tab.getByRole('link', { name: 'reminder/a' }).click();
    await tab.getByText(/ends in \d/).waitFor();
    await tab.screenshot({ path: join(OUTPUT, 'workflows.png') });
    await tab.getByRole('button', { name: 'Cancel' }).click();
    await tab.getByRole('button', { name: 'Yes, cancel it' }).click();

    await eventually(async () => assert.equal((await rowsOf(tab, 'Workflows'))[0].Phase, 'cancelled'));
  });

  it('shows no state on a read-only port', async () => {
    const node = await start({ SHOP_WISHES: 'yes' });
    const tab = await open(node.url, 'grains?target=wishes/a');

    await tab.getByRole('button', { name: 'Show' }).click();

    assert.match(await tab.getByRole('region', { name: 'Stored state' }).getByRole('alert').innerText(), /QUERN_ADMIN_WRITABLE=yes/);
    assert.deepEqual(unexpected(tab, /status of 403.*state/), []);
  });

  it('asks for the token behind a proxy, goes stale without its node, and recovers', async () => {
    const env = { QUERN_ADMIN_TOKEN_FILE: join(OUTPUT, 'token') };
    const token = 'a-token-only-for-this-test-0123456789';
    writeFileSync(env.QUERN_ADMIN_TOKEN_FILE, `${token}\n`, { mode: 0o600 });
    let node = await start(env);
    const proxy = await startProxy(node.url);
    servers.push(proxy);
    const tab = await open(proxy.url, 'map');
    const enter = (text) => tab.getByLabel('Token').fill(text).then(() => tab.keyboard.press('Enter'));

    await enter('wrong');
    await tab.getByText('The node has refused the token.').waitFor();
    await enter(`\ufeffBearer ${token} `);
    await tab.locator('a.node').waitFor();
    await tab.reload();
    await tab.locator('a.node').waitFor();
    assert.deepEqual(await tab.evaluate(() => [Object.values(sessionStorage), localStorage.length, document.cookie]), [[token], 0, '']);

    await node.stop('SIGKILL');
    await tab.getByText(/^Stale since \d\d:\d\d:\d\d/).waitFor();
    assert.equal(await tab.locator('.stale a.node').count(), 1);

    node = await start(env);
    proxy.target = node.url;
    await tab.getByText('Stale since').waitFor({ state: 'detached' });
    assert.deepEqual(unexpected(tab, /status of (401|502|503)|ERR_(CONTENT_LENGTH|EMPTY)/), []);
  });
});
