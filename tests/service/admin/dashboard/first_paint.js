// Measures how long the dashboard takes to show data when one node has a million actors: from the start of the
// navigation, with an empty cache, to the frame after the one that has the data. The exit code is 1 if a median misses the target.
//
//   node first_paint.js BUILD_FOLDER [ACTORS]

import assert from 'node:assert/strict';

import { launch, openTab } from './browser.js';
import { eventually, startCluster } from './processes.js';

const TARGET_MS = 1000;
const RUNS = 5;
const VIEWS = [['overview', '.totals'], ['actors', '.branch a']];

const [build, actors = '1000000'] = process.argv.slice(2);
if (!/^[1-9]\d*$/.test(actors)) {
  console.error(`--first-paint takes a number of actors, such as 1000000, not "${actors}"`);
  process.exit(2);
}

// Runs in the page.
function watchFor(selector) {
  window.painted = new Promise((resolve) => {
    const look = () => requestAnimationFrame(document.querySelector(selector) ? () => resolve(performance.now()) : look);
    look();
  });
}

async function measure(browser, url, selector) {
  const tab = await openTab(browser, 'about:blank');
  await tab.addInitScript(watchFor, selector);
  await tab.goto(url);
  await tab.locator(selector).first().waitFor({ state: 'attached' });
  const result = await tab.evaluate(async () => ({ ms: Math.round(await window.painted), elements: document.querySelectorAll('*').length }));
  await tab.close();
  return result;
}

const cluster = await startCluster(build, { crowd: actors });
let browser;
try {
  browser = await launch();
  await eventually(async () => assert.ok((await cluster.api('overview')).total.actors >= Number(actors)), 300_000);
  for (const [route, selector] of VIEWS) {
    const runs = [];
    while (runs.length < RUNS) runs.push(await measure(browser, `${cluster.url}#/${route}`, selector));
    const times = runs.map((run) => run.ms);
    const median = [...times].sort((a, b) => a - b)[Math.floor(RUNS / 2)];
    console.log(`${route}: median ${median} ms of ${times.join(', ')} (target: ${TARGET_MS} ms); ${runs[0].elements} elements, ${actors} actors`);
    if (median > TARGET_MS) process.exitCode = 1;
  }
} finally {
  await Promise.all([browser?.close(), cluster.stop()]);
}
