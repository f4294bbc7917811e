// Chromium visits the dashboard of a real cluster of two datacenters, whose nodes are shop_node.cc. The cases share the
// cluster and run in order, because the last ones kill a node. Screenshots are left in build/dashboard.
//
//   node browser_test.js BUILD_FOLDER [--picture]
//
// With --picture, the test waits until the charts are full, and writes docs/images/dashboard.png.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';
import { parseArgs } from 'node:util';

import { factOf, launch, launchUndriven, nextCalls, openTab, OUTPUT, ROOT, rowsOf, unexpected } from './browser.js';
import { eventually, MARKUP, startCluster, startProxy } from './processes.js';

const { values: flags, positionals: [build] } = parseArgs({ options: { picture: { type: 'boolean' } }, allowPositionals: true });

// These are the constants of shop_node.cc.
const CARTS = 601;
const RING = ['account/eu-bruno', 'account/eu-dana', 'account/us-alice', 'account/us-carol'];

// Each page at its fullest, and something that it shows once its data has arrived.
const VIEWS = [
  ['overview', '.chart canvas'],
  ['calls', 'td .name'],
  ['map?node=us-east/node-1&settings=yes', '.panel td'],
  ['actors?node=us-east/node-1&target=/teller', '.frames li'],
  ['hot-spots', 'td .meter'],
  [`grains?kind=cart&target=${encodeURIComponent(`cart/${MARKUP}`)}`, '.panel .facts'],
  ['timeline', '.lane i'],
  ['waits', '.vertex.bad'],
  ['dead-letters', 'td'],
];

const number = (text) => Number(text.replaceAll(',', ''));

let browser, cluster;
const tabs = [];

async function open(route = '', options = {}) {
  tabs.push(await openTab(browser, `${cluster.url}#/${route}`, options));
  return tabs.at(-1);
}

const totalOf = async (tab, title) => number(await tab.locator('.total', { hasText: title }).locator('b').innerText());

describe('The dashboard', () => {
  before(async () => {
    browser = await launch();
    cluster = await startCluster(build, flags.picture ? { name: 'shop' } : {});
    await eventually(async () => {
      assert.equal((await cluster.api('overview')).total.grains, CARTS + RING.length);
      assert.equal((await cluster.api('waits', { min_ms: 1000 })).cycles.length, 1);
    });
  });

  afterEach(async () => {
    const faults = [...new Set(tabs.flatMap((tab) => tab.faults))];
    await Promise.all(tabs.splice(0).map((tab) => tab.close()));
    assert.deepEqual(faults, []);
  });

  after(() => Promise.all([browser?.close(), cluster?.stop()]));

  it('begins with the problems, and has the numbers of the API', async () => {
    const tab = await open();

    await eventually(async () => {
      const { total, nodes, problems } = await cluster.api('overview');
      assert.deepEqual(await Promise.all(['Nodes', 'Actors', 'Grains', 'Dead letters'].map((title) => totalOf(tab, title))),
        [4, total.actors, total.grains, total.dead_letters_total]);
      assert.deepEqual((await rowsOf(tab, 'Nodes')).map((row) => [row.Node.split(' ')[0], number(row.Actors), number(row.Grains)]),
        nodes.map((node) => [node.name, node.counts.actors, node.counts.grains]));
      const texts = await tab.locator('main > .column > :first-child .notice b').allTextContents();
      const withoutTimes = (all) => all.map((text) => text.replace(/\d+ s$/, '')).sort();
      assert.deepEqual([problems[0].id, problems[0].text], ['deadlock', texts[0]]);
      assert.deepEqual(withoutTimes(texts), withoutTimes(problems.map((problem) => problem.text)));
    });
  });

  it('charts the rate that follows from two answers of the API', async () => {
    const tab = await open();
    const answers = [];
    tab.on('response', async (response) => response.url().includes('/overview') && answers.push(await response.json().catch(() => null)));

    await eventually(async () => {
      const [earlier, later] = answers.slice(-2);
      const rates = later.nodes.map(({ name, counts, uptime_ms: uptime }) => {
        const old = earlier.nodes.find((node) => node.name === name);
        return (counts.calls_total - old.counts.calls_total) / (uptime - old.uptime_ms) * 1000;
      });
      const shown = await tab.locator('.chart', { hasText: 'Calls per second' }).locator('.legend b').first().innerText();
      assert.ok(rates.length === 4 && rates.every((rate) => rate > 0));
      assert.equal(Number(shown.replace('k', 'e3')), Number(rates.reduce((a, b) => a + b).toPrecision(3)));
    });
  });

  it('draws the lines in the colours of the theme, even if that has changed on another page', async () => {
    const tab = await open('', { colorScheme: 'light', deviceScaleFactor: 2 });
    const switchTheme = () => tab.getByRole('button', { name: 'Switch between dark and light' }).click();
    const isDrawn = () => eventually(async () => assert.ok(await pixelsOfLine(tab, 'Calls per second') > 20));
    await isDrawn();

    await tab.goto(`${cluster.url}#/waits`);
    await switchTheme();
    await tab.goto(`${cluster.url}#/overview`);
    await isDrawn();

    await tab.getByRole('button', { name: 'Pause' }).click();
    await switchTheme();
    await isDrawn();
    assert.equal(await tab.getByText('libjs-chart.js').count(), 0);
  });

  it('shows the moment under the pointer in every chart', async () => {
    const tab = await open();
    const chart = tab.locator('.chart', { hasText: 'Calls per second' });
    const times = () => tab.locator('.chart h2 .muted').allTextContents();
    await chart.locator('.legend b', { hasText: /\d/ }).first().waitFor();

    await chart.locator('canvas').hover({ position: { x: 55, y: 50 } });

    await chart.locator('.legend b', { hasText: '–' }).first().waitFor(); // the first answer has no rates
    assert.match((await times()).join(' '), /^(\d\d:\d\d:\d\d)( \1){5}$/);
    await tab.mouse.move(0, 0);
    await eventually(async () => assert.deepEqual(await times(), []));
  });

  it('shows the numbers and names the package without Chart.js', async () => {
    const tab = await open();
    await tab.route('**/lib/chart.js', (route) => route.fulfill({ contentType: 'text/javascript', body: '' })); // as such a build does

    await tab.reload();
    await tab.getByRole('button', { name: 'Switch between dark and light' }).click();

    await tab.locator('.chart', { hasText: 'Calls per second' }).locator('.legend b', { hasText: /[1-9]/ }).first().waitFor();
    assert.deepEqual([await tab.getByText('libjs-chart.js').count(), await tab.locator('canvas').count()], [1, 0]);
    await tab.screenshot({ path: join(OUTPUT, 'overview-without-charts.png') });
  });

  it('takes the picture', async () => {
    const tab = await open('', { colorScheme: 'dark', viewport: { width: 1280, height: 860 }, deviceScaleFactor: 1.5 });
    await nextCalls(tab, 3);
    const opened = Date.now();
    if (flags.picture) await eventually(() => assert.ok(Date.now() - opened > 60_000));
    await eventually(async () => assert.equal(await totalOf(tab, 'Nodes'), 4));

    await tab.screenshot({ path: flags.picture ? join(ROOT, 'docs/images/dashboard.png') : join(OUTPUT, 'dashboard.png'), fullPage: true });
  });

  it('maps each node into its datacenter', async () => {
    const tab = await open('map');

    await eventually(async () => {
      const { nodes } = await cluster.api('overview');
      assert.deepEqual(await tab.locator('.datacenter').evaluateAll((boxes) => boxes.map((box) => box.ariaLabel)), ['us-east', 'eu-west']);
      for (const { name, datacenter, counts } of nodes) {
        const tile = tab.getByRole('region', { name: datacenter }).locator('a.node', { hasText: name.split('/')[1] });
        assert.equal(number(await tile.locator('dt:text-is("Grains") + dd').innerText()), counts.grains);
      }
      assert.deepEqual(await tab.locator('.homes .badge').allTextContents(), ['us-east', 'eu-west']);
      assert.match(await tab.locator('.connection').innerText(), /^[\d.]+ ms$/);
    });
    await tab.getByRole('region', { name: 'eu-west' }).getByRole('link', { name: 'node-2' }).click();
    const { nodes: [node] } = await eventually(() => cluster.api('overview', { node: 'eu-west/node-2' }));
    assert.deepEqual([await factOf(tab, 'Process'), await factOf(tab, 'Address')], [String(node.pid), node.address]);
  });

  it('loads a branch of actors only while it is open, page by page', async () => {
    const tab = await open('actors');
    const toggle = tab.getByRole('button', { name: 'Children of /warehouse', exact: true });
    const shelves = () => tab.getByRole('link', { name: /^shelf-/ }).allInnerTexts();
    const query = { node: 'us-east/node-1', under: '/warehouse', children_only: true };
    const names = (page) => page.actors.map((actor) => actor.path.split('/').at(-1));
    const first = await eventually(() => cluster.api('actors', query));
    const second = await eventually(() => cluster.api('actors', { ...query, after: first.next }));
    await toggle.waitFor();
    assert.ok(!tab.calls.some((url) => url.searchParams.has('under')));

    await toggle.click();
    await eventually(async () => assert.deepEqual(await shelves(), names(first)));
    await tab.getByRole('button', { name: 'Next' }).click();
    await eventually(async () => assert.deepEqual(await shelves(), names(second)));
    assert.equal(second.actors.length, 50);

    await toggle.click();
    await nextCalls(tab, 1);
    assert.ok(!(await nextCalls(tab, 5)).some((url) => url.searchParams.has('under')));
  });

  it('shows the stack of a handler, and is usable by keyboard alone', async () => {
    const tab = await open();
    const focused = () => tab.evaluate(() => document.activeElement.textContent);
    const choose = async (text) => {
      await tab.getByRole('link', { name: text, exact: true }).first().waitFor();
      for (let presses = 0; await focused() !== text; presses++) {
        assert.ok(presses < 50, `the tab key does not reach ${text}`);
        await tab.keyboard.press('Tab');
      }
      await nextCalls(tab, 2); // the focus survives a poll
      await tab.keyboard.press('Enter');
    };

    await choose('Actors');
    await choose('teller');

    await eventually(async () => {
      const { stacks: [stack] } = await cluster.api('stack', { target: '/teller', node: 'us-east/node-1' });
      assert.ok(stack.frames.length > 2);
      assert.deepEqual(await tab.locator('.frames li').evaluateAll((all) => all.map((frame) => frame.title)), stack.frames);
      assert.match((await tab.locator('.frames li:not(.muted)').allTextContents())[0], /^shop::Teller::On/);
    });
    await tab.keyboard.press('Escape');
    await tab.locator('.panel').waitFor({ state: 'detached' });
    assert.equal(await focused(), 'teller');
  });

  it('lists the hot spots of the API in its order', async () => {
    const tab = await open('hot-spots');
    let latest;
    tab.on('response', async (response) => response.url().includes('sort=messages') && (latest = await response.json().catch(() => null)));

    await tab.getByRole('link', { name: 'Messages/s' }).click();

    await eventually(async () => {
      const rows = await rowsOf(tab, 'Busiest actors and grains');
      assert.deepEqual(rows.map((row) => [row['Actor or grain'], row.Node, number(row.Queued)]), latest.spots.map((spot) => [spot.target, spot.node, spot.queued]));
      assert.match(rows[0]['Actor or grain'], /^cart\/(us|eu)-0$/);
    });
  });

  it('counts grains per kind and node, and filters them', async () => {
    const tab = await open('grains');

    await eventually(async () => {
      const rows = await rowsOf(tab, 'Active grains by kind and node');
      const kinds = (await cluster.api('kinds')).kinds.filter((one) => one.of_grains);
      assert.deepEqual(kinds.map(({ kind, node }) => number(rows.find((row) => row.Kind === kind)[node])), kinds.map((one) => one.active));
      assert.equal(number(rows.find((row) => row.Kind === 'cart').Total), CARTS);
    });
    await tab.getByRole('link', { name: 'cart', exact: true }).click();
    await tab.getByLabel('Beginning of the key').fill('eu-29');
    await tab.keyboard.press('Enter');
    await eventually(async () => {
      const { grains } = await cluster.api('grains', { kind: 'cart', key_prefix: 'eu-29' });
      assert.equal(grains.length, 11);
      assert.deepEqual((await rowsOf(tab, 'Grains of cart')).map((row) => [row.Grain, row.Node]), grains.map((one) => [`cart/${one.key}`, one.node]));
    });
  });

  it('says why a grain is where it is, and keeps its key as text', async () => {
    const tab = await open('grains');
    const target = `cart/${MARKUP}`;

    await tab.getByLabel('Kind and key of a grain').fill(` ${target} `);
    await nextCalls(tab, 2); // a poll leaves the input alone
    await tab.keyboard.press('Enter');

    const { node, why } = await eventually(() => cluster.api('explain', { target }));
    assert.deepEqual([await tab.locator('.panel h2').innerText(), await factOf(tab, 'Node'), await factOf(tab, 'Why here')], [target, node, why]);
    assert.equal(await tab.locator('main img').count(), 0);
  });

  it('sums the calls of a message over all nodes', async () => {
    const tab = await open('calls');
    const nodes = (await eventually(() => cluster.api('overview'))).nodes.map((node) => node.name);
    const adds = async (fields) => (await eventually(() => cluster.api('calls', fields))).calls.find((row) => row.message === 'Add').calls_total;
    const least = (await Promise.all(nodes.map((node) => adds({ node })))).reduce((a, b) => a + b);

    await eventually(async () => {
      const row = (await rowsOf(tab, 'Calls by kind and message')).find((one) => one.Kind === 'cart');
      assert.ok(least <= number(row.Calls) && number(row.Calls) <= await adds());
      assert.match(`${row.Message} ${row['Calls/s']} ${row.p99}`, /^Add [1-9]\S* ≤ [\d.]+ (µ|m)?s$/);
    });
    await tab.locator('.chart', { hasText: 'Latency of calls' }).locator('.legend b', { hasText: /[1-9].* (µ|m)?s/ }).waitFor();
  });

  it('explains wrong input in the words of the node', async () => {
    const tab = await open('grains?target=crat%E2%80%AE');
    const { message } = await (await fetch(`${cluster.url}api/v1/explain?target=crat%E2%80%AE`)).json();

    assert.equal(await tab.locator('.panel').getByRole('alert').innerText(), message.replaceAll('\u202e', '\\u202e'));
    assert.equal(await tab.locator('.panel h2').innerText(), 'crat\\u202e');
    await tab.goto(`${cluster.url}#/constructor`);
    await tab.getByRole('heading', { name: 'No such page' }).waitFor();
    assert.deepEqual(unexpected(tab, /status of 40[04].*explain/), []);
  });

  it('draws a cycle of waits in red, and other waits not', async () => {
    const tab = await open('waits');

    await eventually(async () => {
      const boxes = await tab.locator('.vertex').evaluateAll((all) => all.map((box) => [box.title, getComputedStyle(box).borderColor.match(/\d+/g)]));
      assert.deepEqual(boxes.filter(([, [red, green]]) => red > 2 * green).map(([title]) => title).sort(), RING);
      assert.ok(boxes.some(([title]) => title === '/teller'));
      assert.equal(await tab.locator('.edge.bad').count(), RING.length);
      const { waits } = await cluster.api('waits', { min_ms: 1000 });
      assert.deepEqual((await rowsOf(tab, 'Waiting handlers')).map((row) => row.Handler.split(/\s/)[0]).sort(), waits.map((wait) => wait.target).sort());
    });
  });

  it('groups dead letters, with advice and with their reason as text', async () => {
    const tab = await open('dead-letters');

    await eventually(async () => {
      const { groups, total } = await cluster.api('dead-letters');
      const [row] = await rowsOf(tab, 'Failed');
      const group = groups.find((one) => one.reason === 'failed');
      assert.deepEqual([number(await tab.locator('.summary b').innerText()), row.Message, number(row.Count)], [total, group.message, 7]);
      assert.ok(row.Latest.includes(MARKUP), row.Latest);
      assert.equal(await tab.getByText(group.advice).count(), 1);
    });
    assert.equal(await tab.locator('main img').count(), 0);
  });

  for (const [colorScheme, width] of [['dark', 1280], ['light', 1280], ['dark', 400], ['light', 400]]) {
    it(`fits each page into ${width} px, ${colorScheme}`, async () => {
      const tab = await open('', { colorScheme, viewport: { width, height: 800 } });
      for (const [route, content] of VIEWS) {
        await tab.goto(`${cluster.url}#/${route}`);
        await tab.locator(`nav a[aria-current="page"][href="#/${route.split('?')[0]}"]`).waitFor();
        await tab.locator(content).first().waitFor();
        await eventually(async () => assert.equal(await tab.locator('[aria-busy]').count(), 0));

        await tab.screenshot({ path: join(OUTPUT, `${route.split('?')[0]}-${colorScheme}-${width}.png`) });

        assert.equal(await tab.evaluate(() => document.documentElement.scrollWidth), width, route);
        assert.equal(await isDark(tab), colorScheme === 'dark');
      }
    });
  }

  it('remembers a theme that the user has chosen', async () => {
    const tab = await open('', { colorScheme: 'light' });

    await tab.getByRole('button', { name: 'Switch between dark and light' }).click();
    await tab.reload();

    assert.ok(await isDark(tab));
  });

  it('asks only for the page that is visible', async () => {
    const tab = await open();
    await tab.locator('.totals').waitFor();

    await tab.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Timeline' }).click();
    await tab.locator('.lanes').waitFor();

    assert.deepEqual(new Set((await nextCalls(tab, 3)).map((url) => url.pathname)), new Set(['/api/v1/timeline']));
  });

  it('sends nothing from a hidden tab', async (t) => {
    const [first, second, undriven] = await Promise.all([startProxy(cluster.url), startProxy(cluster.url), launchUndriven()]);
    t.after(() => Promise.all([undriven.close(), first.stop(), second.stop()]));
    const reaches = (proxy, calls) => eventually(() => assert.ok(proxy.calls >= calls, `${proxy.calls} calls`));
    const id = await undriven.open(first.url);
    await reaches(first, 2);

    await undriven.open(second.url); // its requests measure the time for which the first tab is hidden
    await reaches(second, 2);
    const calls = first.calls;
    await reaches(second, 7);

    assert.equal(first.calls, calls);
    await undriven.activate(id);
    await reaches(first, calls + 2);
  });

  it('names a node that does not answer, and shows its kill on the timeline', async () => {
    const [map, timeline] = [await open('map'), await open('timeline')];
    const evictions = async () => (await rowsOf(timeline, 'Events')).filter((row) => row.Event.startsWith('evicted'));
    assert.deepEqual(await evictions(), []);

    await cluster.steer('pause', 'eu-west/node-2');
    await map.locator('.unanswered', { hasText: 'eu-west/node-2 did not answer' }).waitFor();
    await map.getByRole('region', { name: 'eu-west' }).locator('.silent', { hasText: 'node-2' }).waitFor();
    await map.screenshot({ path: join(OUTPUT, 'map-silent.png') });
    await cluster.steer('kill', 'eu-west/node-2');

    await eventually(async () => assert.match((await evictions())[0].Subject, /^eu-west\/node-2/));
    await timeline.screenshot({ path: join(OUTPUT, 'timeline-kill.png') });
    await eventually(async () => assert.deepEqual([await map.locator('.node:not(.silent)').count(), await map.locator('.silent .badge').allTextContents()], [3, ['lost']]));
  });
});

// Counts the opaque pixels of a chart that have the colour of its first swatch.
function pixelsOfLine(tab, title) {
  return tab.locator('.chart', { hasText: title }).evaluate((chart) => {
    const wanted = [...getComputedStyle(chart.querySelector('.swatch')).color.match(/\d+/g), 255];
    const canvas = chart.querySelector('canvas');
    const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext('2d'); // Chromium warns when one canvas is read often
    copy.drawImage(canvas, 0, 0);
    const { data } = copy.getImageData(0, 0, canvas.width, canvas.height);
    return data.filter((_, at) => at % 4 === 0 && wanted.every((part, index) => Math.abs(data[at + index] - part) < 4)).length;
  });
}

function isDark(tab) {
  return tab.evaluate(() => getComputedStyle(document.body).backgroundColor.match(/\d+/g).every((part) => part < 128));
}
