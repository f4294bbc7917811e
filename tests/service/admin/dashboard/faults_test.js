// Chromium watches the dashboard of real nodes (shop_node.cc) while they are killed and restarted. The cases share a cluster
// of two datacenters, and run in order. Screenshots are left in build/dashboard.
//
//   node faults_test.js BUILD_FOLDER

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';

import { launch, openTab, OUTPUT, rowsOf } from './browser.js';
import { eventually, startCluster } from './processes.js';

let browser, cluster;
const tabs = [];

async function open(route = '') {
  tabs.push(await openTab(browser, `${cluster.url}#/${route}`));
  return tabs.at(-1);
}

// Returns the events of an open timeline, with their exact times.
async function eventsOf(tab) {
  const read = () => tab.locator('tbody tr').evaluateAll((rows) => rows.map(({ cells: [time, type, subject] }) =>
    ({ time: Date.parse(time.firstChild.title), type: type.firstChild.textContent, subject: subject.firstChild.textContent })));
  await tab.locator('tbody tr').first().waitFor();
  return read();
}

const lostNotice = (tab, node) => tab.locator('.notice', { hasText: `${node} was lost` });

describe('The dashboard of a cluster with faults', () => {
  before(async () => {
    browser = await launch();
    cluster = await startCluster(process.argv[2], { name: `faults-${process.pid}`, env: { SHOP_QUIET: 'yes' } });
    await eventually(async () => assert.equal((await cluster.api('overview')).nodes_answered, 4));
  });

  afterEach(async () => {
    const faults = [...new Set(tabs.flatMap((tab) => tab.faults))];
    await Promise.all(tabs.splice(0).map((tab) => tab.close()));
    assert.deepEqual(faults, []);
  });

  after(() => Promise.all([browser?.close(), cluster?.stop()]));

  it('says what the totals cover after a restart', async () => {
    const tab = await open('calls');
    const body = JSON.stringify({ target: 'cart/us-1', message: 'Add', body: '{}' });
    await eventually(async () =>
      assert.ok((await fetch(`${cluster.url}api/v1/ask`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body })).ok));
    await eventually(async () => assert.equal((await rowsOf(tab, 'Calls by kind and message'))[0].Kind, 'cart'));

    await cluster.steer('restart', 'eu-west/node-1');

    await tab.getByText(/those of the 4 running nodes.*latest start was that of eu-west\/node-1,/).waitFor();
    assert.equal(await tab.locator('.choices [aria-current="true"]').first().innerText(), 'Since each node started');
    await tab.screenshot({ path: join(OUTPUT, 'calls-after-restart.png') });
  });

  it('has the loss of a datacenter at its time, and keeps all events through its restart', async () => {
    const timeline = await open('timeline');
    const ofMembers = async () => (await eventsOf(timeline)).filter(({ subject }) => /^(eu-west|us-east)/.test(subject));
    const namesOf = (events) => events.map(({ type, subject }) => `${type} ${subject}`).sort();
    const upTo = async (time) => namesOf((await ofMembers()).filter((event) => event.time < time));
    await eventually(async () => assert.equal(namesOf(await ofMembers()).filter((one) => one === 'joined eu-west/node-1').length, 2));
    const killedAt = Date.now();
    const earlier = await upTo(killedAt);

    await cluster.steer('kill', 'eu-west');

    const loss = await eventually(async () => (await ofMembers()).find(({ type }) => type === 'datacenter lost') ?? assert.fail('no loss'));
    assert.ok(loss.subject === 'eu-west' && loss.time >= killedAt, JSON.stringify(loss));
    await timeline.locator('.unanswered').waitFor();
    assert.deepEqual(await upTo(killedAt), earlier);
    const map = await open('map?node=eu-west/node-1');
    assert.match(await map.locator('.panel .notice p').first().innerText(), /^unanswered the datacenter eu-west is down or cut off/i);
    assert.doesNotMatch(await map.locator('main').innerText(), /eu-west\/:/);
    await map.screenshot({ path: join(OUTPUT, 'map-lost-datacenter.png') });

    const restartedAt = Date.now();
    await cluster.steer('start', 'eu-west');

    await eventually(async () => {
      const events = await ofMembers();
      assert.deepEqual(namesOf(events.filter(({ time }) => time >= killedAt && time < restartedAt)),
        ['datacenter lost eu-west', 'evicted eu-west/node-1', 'evicted eu-west/node-2']);
      assert.deepEqual(namesOf(events.filter(({ time, type }) => time >= restartedAt && type !== 'coordinator')),
        ['datacenter back eu-west', 'joined eu-west/node-1', 'joined eu-west/node-2']);
      assert.deepEqual(await upTo(killedAt), earlier);
    });
    await timeline.screenshot({ path: join(OUTPUT, 'timeline-lost-datacenter.png'), fullPage: true });
  });

  it('reports a killed node until it is back, also when no witness of the kill runs any more', async () => {
    const tab = await open();

    await cluster.steer('kill', 'eu-west/node-2');
    await lostNotice(tab, 'eu-west/node-2').waitFor();
    await cluster.steer('restart', 'eu-west/node-1');

    await eventually(async () => assert.match((await cluster.check()).replaceAll(/\s+/g, ' '), /WARNING: eu-west\/node-2 was lost/));
    await tab.reload();
    await lostNotice(tab, 'eu-west/node-2').waitFor();
    await tab.locator('.total', { hasText: '1 lost' }).waitFor();
    await tab.screenshot({ path: join(OUTPUT, 'overview-lost-node.png') });
    await cluster.steer('start', 'eu-west/node-2');
    await lostNotice(tab, 'eu-west/node-2').waitFor({ state: 'detached' });
  });

  it('dismisses a lost node after a question, for all who look', async () => {
    const tab = await open('map');
    await cluster.steer('kill', 'us-east/node-2');
    await tab.getByRole('region', { name: 'us-east' }).getByRole('link', { name: 'node-2 lost' }).click();
    const notice = lostNotice(tab, 'us-east/node-2');
    await notice.getByRole('button', { name: 'Dismiss' }).click();
    await tab.screenshot({ path: join(OUTPUT, 'map-lost-node.png') });
    await notice.getByRole('button', { name: 'Keep' }).click();
    assert.ok(!tab.calls.some((url) => url.pathname.endsWith('/dismiss')));

    await notice.getByRole('button', { name: 'Dismiss' }).click();
    await notice.getByRole('button', { name: 'Yes, dismiss' }).click();

    await tab.getByText('No node has this name now.').waitFor();
    await eventually(async () => assert.doesNotMatch(await cluster.check('eu-west/node-1'), /was lost/));
  });
});
