// Chromium visits the page of workflows. Each case starts a node of tests/tools/workflow_node.cc on SQLite.
// Screenshots are left in build/dashboard.
//
//   node workflows_test.js BUILD_FOLDER

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';

import { factOf, launch, nextCalls, openTab, OUTPUT, rowsOf, unexpected } from './browser.js';
import { eventually, MARKUP, start } from './processes.js';

const PROGRAM = join(process.argv[2], 'tests/tools/quern_workflow_node');

let browser;
let data;
let node;
let tab;

async function startNode(env = {}) {
  await node?.stop();
  const { match, stop } = await start(PROGRAM, [], /^ready (?:http:\/\/)?(\S+)/,
    { QUERN_DATA: data, QUERN_ADMIN_LISTEN: '127.0.0.1:0', QUERN_ADMIN_WRITABLE: 'yes', QUERN_WORKERS: '2', ...env });
  node = { url: `http://${match[1]}/`, stop };
}

async function api(method, fields) {
  const body = JSON.stringify({ timeout_ms: 30_000, ...fields });
  const response = await fetch(`${node.url}api/v1/${method}`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body });
  const answer = await response.json();
  assert.ok(response.ok, answer.message);
  return answer;
}

const ask = (target, message, body = {}) => api('ask', { target, message, body: JSON.stringify(body) });
const stored = async (target) => (await api('workflows', { target })).workflows[0];
const reaches = (target, phase) => eventually(async () => assert.equal((await stored(target)).phase, phase));

async function waiting(target) {
  await ask(target, 'Request', { note: MARKUP });
  await eventually(async () => assert.equal((await stored(target)).steps[0].state, 'waiting'));
}

// Its payment has failed six times, and is due again in an hour.
async function failing(target) {
  await ask(target, 'Request', { trouble: 'outage', is_approved: true });
  await eventually(async () => assert.ok((await stored(target)).steps[0].due_in_ms > 60_000));
}

// Stores copies of the ended workflow refund/a, which follow it in a list.
async function multiply(copies) {
  await node.stop();
  const database = new DatabaseSync(join(data, 'state.db'));
  const others = database.prepare('PRAGMA table_info(grain_state)').all().map(({ name }) => name).filter((name) => name !== 'key').join();
  database.prepare(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) INSERT INTO grain_state (key, ${others})
    SELECT printf('a%07d', i), ${others} FROM n, grain_state WHERE kind = 'refund' AND key = 'a'`).run(copies);
  database.close();
  await startNode();
}

async function open(route) {
  if (tab) await tab.goto(`${node.url}#/${route}`);
  else tab = await openTab(browser, `${node.url}#/${route}`);
}

const region = (name) => tab.getByRole('region', { name, exact: true });
const button = (name) => tab.getByRole('button', { name, exact: true });
const link = (name) => tab.getByRole('link', { name, exact: true });
const offered = () => region('Changes').getByRole('button').allInnerTexts();
const outcome = (pattern) => region('Changes').getByRole('status').getByText(pattern).waitFor();
const steps = () => region('Steps').locator('li header').evaluateAll((all) => all.map(({ children }) => [...children].map((one) => one.textContent).join(' ')));
const listed = async (column = 'Workflow') => (await rowsOf(tab, 'Workflows')).map((row) => row[column]);
const sent = (method) => tab.calls.filter((url) => url.pathname.endsWith(`/${method}`)).length;
const shows = (read, expected) => eventually(async () => assert.deepEqual(await read(), expected));
const photograph = (name) => tab.screenshot({ path: join(OUTPUT, `workflows-${name}.png`) });

describe('The page of workflows', () => {
  before(async () => {
    browser = await launch();
  });

  beforeEach(() => {
    data = mkdtempSync(join(tmpdir(), 'quern-workflows-'));
    return startNode();
  });

  // The tab closes first, because it would report the failed polls of a stopped node.
  afterEach(async () => {
    const faults = [...new Set(tab?.faults)];
    await tab?.close();
    await node.stop();
    rmSync(data, { recursive: true });
    tab = node = null;
    assert.deepEqual(faults, []);
  });

  after(() => browser?.close());

  it('tells a paid, a rejected, a cancelled and a failed refund apart, each with its steps and its result', async () => {
    await ask('refund/paid', 'Request', { trouble: 'flaky', is_approved: true, note: MARKUP });
    await ask('refund/declined', 'Request', { trouble: 'declined', is_approved: true });
    await waiting('refund/rejected');
    await ask('refund/rejected', 'Decide', { approved: false });
    await waiting('refund/withdrawn');
    await ask('refund/withdrawn', 'CancelWorkflow');
    await open('workflows');
    await shows(() => listed('Phase'), ['failed', 'succeeded', 'succeeded', 'cancelled']);

    for (const [key, result, expected] of [
      ['withdrawn', 'Withdrawn', ['approval cancelled', 'withdraw done']],
      ['rejected', 'Rejected', ['approval done', 'refuse done']],
      ['paid', 'Paid', ['pay done', 'close done']],
    ]) {
      await link(`refund/${key}`).click();
      await shows(steps, expected);
      assert.deepEqual(JSON.parse(await region('Result').locator('pre').innerText()), { outcome: result, note: MARKUP });
      assert.deepEqual(await offered(), []);
    }

    const payment = await region('Steps').locator('li').first().innerText();
    assert.match(payment, /\d\d:\d\d:\d\d · took .* · 3 attempts/);
    assert.ok(payment.includes(`Last error: UNAVAILABLE: the bank is down ${MARKUP}`), payment);
    assert.match(await factOf(tab, 'Ended'), /^\d{4}-\d\d-\d\d \d\d:/);
    assert.equal(await tab.locator('main img').count(), 0);
    await nextCalls(tab, 3);
    assert.equal(sent('workflow-result'), 3);
    await photograph('ended');
    await link('refund/declined').click();
    await shows(() => factOf(tab, 'Error'), 'FAILED_PRECONDITION: the card has expired');
    assert.deepEqual([await steps(), await region('Result').count()], [['pay failed'], 0]);
  });

  it('offers no change that cannot work, and says why', async () => {
    await failing('refund/pays');
    await waiting('refund/waits');

    await open('workflows?target=refund/pays');
    await shows(offered, ['Retry']);
    assert.match(await region('Changes').innerText(), /It cannot be cancelled: .*"pay"/);
    await photograph('failing');
    await open('workflows?target=refund/waits');
    await shows(offered, ['Cancel']);
    assert.match(await region('Changes').innerText(), /It cannot be retried: /);
  });

  it('asks before a change, also after a double click, and then says what has happened', async () => {
    await waiting('refund/waits');
    await failing('refund/pays');
    await open('workflows?target=refund/waits');

    await button('Cancel').dblclick();
    await tab.getByRole('alertdialog', { name: 'Cancel this workflow?' }).waitFor();
    await button('No').click();
    await button('Cancel').click();
    await photograph('question');
    await tab.keyboard.press('Enter'); // the harmless answer has the focus
    await shows(offered, ['Cancel']);
    assert.equal(sent('ask'), 0);

    await button('Cancel').click();
    await button('Yes, cancel it').dblclick();
    await outcome(/^It is cancelled/);
    await shows(() => factOf(tab, 'Phase'), 'cancelled');
    assert.deepEqual([sent('ask'), await offered()], [1, []]);

    await ask('wallet/pays', 'Mend');
    await link('refund/pays').click();
    await button('Retry').click();
    assert.equal(await region('Changes').getByRole('status').count(), 0);
    await button('Yes, retry it').click();
    await outcome(/^It runs again/);
    await shows(steps, ['pay done', 'close done']);
  });

  it('reports the refusal if the workflow has ended since the page was loaded', async () => {
    await waiting('refund/a');
    await open('workflows?target=refund/a');
    await button('Pause').click();
    await button('Cancel').click();
    await ask('refund/a', 'Decide', { approved: true });
    await reaches('refund/a', 'succeeded');

    await button('Yes, cancel it').click();

    await outcome(/^It was not cancelled: .*ended/);
    assert.deepEqual(unexpected(tab, /status of 409.*ask/), []);
  });

  it('does not call a workflow cancelled while its step runs', async () => {
    await ask('refund/a', 'Request', { trouble: 'slow', is_approved: true });
    await eventually(async () => assert.equal((await api('grains', { kind: 'wallet' })).grains.length, 1));
    await open('workflows?target=refund/a');

    await button('Cancel').click();
    await button('Yes, cancel it').click();

    await outcome(/the request was stored/);
    await shows(() => factOf(tab, 'Cancellation'), 'is stored, and has reached no wait yet');
    assert.deepEqual([await factOf(tab, 'Phase'), await offered()], ['running', []]);
    await ask('wallet/a', 'Mend');
    await shows(() => factOf(tab, 'Phase'), 'cancelled');
    assert.deepEqual(unexpected(tab, /status of 504.*ask/), []);
  });

  it('has neither results nor buttons on a read-only port', async () => {
    await ask('refund/paid', 'Request', { is_approved: true, note: 'a secret' });
    await reaches('refund/paid', 'succeeded');
    await waiting('refund/waits');
    await startNode({ QUERN_ADMIN_WRITABLE: 'no' });

    await open('workflows?target=refund/paid');
    await shows(steps, ['pay done', 'close done']);
    assert.match(await region('Result').innerText(), /not shown: .*QUERN_ADMIN_WRITABLE=yes/);
    assert.doesNotMatch(await tab.content(), /a secret/);
    await link('refund/waits').click();
    await region('Changes').getByText(/It cannot be cancelled: .*QUERN_ADMIN_WRITABLE=yes/).waitFor();
    assert.deepEqual([await offered(), sent('workflow-result')], [[], 0]);
  });

  it('leads from the overview to the one workflow among many that keeps failing', async () => {
    await ask('refund/a', 'Request', { is_approved: true });
    await reaches('refund/a', 'succeeded');
    await multiply(100_000);
    await failing('refund/pays');
    await open('overview');
    await region('Problems').getByText('a step keeps failing in 1 workflow of refund').waitFor();
    await photograph('overview');

    await link('Show workflows failing').click();

    await eventually(async () => {
      if (await button('Continue the search').isVisible()) await button('Continue the search').click(); // on a slow machine
      assert.match(await region('Workflows').getByRole('status').innerText(), /^Searched 100,002 workflows at/);
    });
    const [{ Age: _, ...row }, ...others] = await rowsOf(tab, 'Workflows');
    assert.deepEqual([row, others],
      [{ Workflow: 'refund/pays', Phase: 'failing', Step: `pay\n\nUNAVAILABLE: the bank is down ${MARKUP}`, Attempts: '6' }, []]);
    await photograph('search');

    // The search is not polled, so its cost does not slow the panel down.
    const searches = () => tab.calls.filter((url) => url.searchParams.has('phase')).length;
    const earlier = searches();
    await link('refund/pays').click();
    await nextCalls(tab, 3);
    assert.equal(searches(), earlier);
  });

  it('pages through a kind and a state, and through the steps of a long workflow', async () => {
    await ask('refund/a', 'Request', { is_approved: true });
    await ask('tally/long', 'Count', { steps: 203 });
    await Promise.all([reaches('refund/a', 'succeeded'), reaches('tally/long', 'succeeded')]);
    await multiply(99);
    const ends = async () => listed().then((all) => [all.length, all[0], all.at(-1)]);

    for (const route of ['workflows', 'workflows?phase=succeeded']) {
      await open(route);
      await shows(ends, [50, 'refund/a', 'refund/a0000049']);
      await link('Next page').click();
      await shows(ends, [50, 'refund/a0000050', 'refund/a0000099']);
      await link('Next page').click();
      await shows(listed, ['tally/long']);
      assert.equal(await link('Next page').count(), 0);
    }
    await link('failed').click();
    await tab.getByText('No such workflow is stored.').waitFor();
    await link('all').click();
    await link('tally').click();
    await shows(listed, ['tally/long']);

    await link('tally/long').click();
    await shows(async () => (await steps()).at(-1), 'step 202 done');
    assert.equal(await region('Result').locator('pre').innerText(), '203');
    await link('Earlier steps').click();
    await shows(steps, ['step 0 done', 'step 1 done', 'step 2 done']);
  });

  it('explains a link that names no workflow, and opens one by its exact key', async () => {
    const target = `refund/Zoë /${MARKUP} `;
    await waiting(target);

    for (const [route, message] of [
      ['target=wallet', '"wallet" is no kind of workflows: choose from refund, tally'],
      ['target=wallet/a', '"wallet" is no kind of workflows'],
      ['target=refunds', 'did you mean refund?'],
      ['target=refund/none', 'no workflow with this key has been started'],
      ['phase=done', '"done" is no phase'],
      ['after=50', 'is not from an earlier answer'],
    ]) {
      await open(`workflows?${route}`);
      await tab.getByRole('alert').getByText(message).waitFor();
      if (route === 'target=wallet') await photograph('wrong-kind');
    }
    await open('workflows?target=Refund');
    await shows(listed, [target.trim()]);
    await tab.getByLabel('Kind and key of a workflow').fill(target);
    await button('Open').click();
    await shows(steps, ['approval waiting']);
    assert.deepEqual(unexpected(tab, /status of 40[04].*workflows/), []);
  });
});
