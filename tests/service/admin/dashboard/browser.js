// Chromium, as the browser tests drive it.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { PATIENCE_MS, eventually, start } from './processes.js';

export const ROOT = fileURLToPath(new URL('../../../../', import.meta.url));
export const OUTPUT = join(ROOT, 'build/dashboard'); // `./dev dashboard` installs playwright-core here

const CHROMIUM = process.env.CHROMIUM || '/usr/bin/chromium';

// The browser looks up no names, so neither a page nor the browser itself reaches another machine.
const FLAGS = ['--disable-gpu', '--disable-background-networking', '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];

export function launch() {
  const { chromium } = createRequire(`${OUTPUT}/`)('playwright-core');
  return chromium.launch({ executablePath: CHROMIUM, args: FLAGS });
}

// Opens a tab with storage of its own. Its `faults` are errors in the console, dialogs, and requests to other origins;
// `calls` are the URLs of its requests to the API.
export async function openTab(browser, url, options = {}) {
  const tab = await browser.newPage({ viewport: { width: 1280, height: 800 }, ...options });
  tab.setDefaultTimeout(PATIENCE_MS);
  Object.assign(tab, { faults: [], calls: [] });
  tab.on('console', (message) => ['error', 'warning'].includes(message.type()) && tab.faults.push(`${message.text()} ${message.location().url}`));
  tab.on('pageerror', (error) => tab.faults.push(error.stack));
  tab.on('dialog', (dialog) => tab.faults.push(`dialog: ${dialog.message()}`) && dialog.dismiss());
  tab.on('request', (request) => {
    const requested = new URL(request.url());
    if (requested.origin !== new URL(url).origin) tab.faults.push(`request to ${requested}`);
    if (requested.pathname.includes('/api/')) tab.calls.push(requested);
  });
  await tab.goto(url);
  return tab;
}

// Returns the faults of a tab that do not match `expected`. Chromium itself reports each HTTP error in the console.
export const unexpected = (tab, expected) => tab.faults.splice(0).filter((fault) => !expected.test(fault));

// Waits until a tab has sent so many further requests, and returns them.
export async function nextCalls(tab, count) {
  const first = tab.calls.length;
  await eventually(() => assert.ok(tab.calls.length >= first + count));
  return tab.calls.slice(first);
}

// Returns the value of a term in the panel at the side.
export const factOf = (tab, term) => tab.locator(`.panel dt:text-is("${term}") + dd`).innerText();

// Returns the rows of the table in a card, each as an object by the titles of the columns.
export function rowsOf(tab, card) {
  return tab.getByRole('region', { name: card, exact: true }).locator('table').evaluate((table) => {
    const titles = [...table.tHead.rows[0].cells].map((cell) => cell.textContent);
    return [...table.tBodies[0].rows].map((row) => Object.fromEntries([...row.cells].map((cell, i) => [titles[i], cell.innerText.trim()])));
  });
}

// Starts a browser without Playwright, which makes every tab believe that it is visible. A new tab hides the others.
export async function launchUndriven() {
  const profile = mkdtempSync(join(tmpdir(), 'quern-chromium-'));
  const args = ['--headless', '--no-sandbox', '--no-first-run', '--remote-debugging-port=0', `--user-data-dir=${profile}`, ...FLAGS, 'about:blank'];
  const { match, stop } = await start(CHROMIUM, args, /DevTools listening on ws:\/\/([\d.:]+)/);
  const command = (path) => fetch(`http://${match[1]}/json/${path}`, { method: 'PUT' });
  return {
    open: async (url) => (await (await command(`new?${url}`)).json()).id,
    activate: (id) => command(`activate/${id}`),
    close: async () => {
      await stop();
      // Chromium's child processes still write for a moment, and the retries of rmSync() do not list a folder again.
      await eventually(() => rmSync(profile, { recursive: true, force: true }));
    },
  };
}
