// The client of the admin API (proto/quern/admin/v1/admin.proto), and the token that it shows.

import { queryString } from './route.js';

const TIMEOUT_MS = 10_000;
const PAGES_MAX = 5;

// With the API's default of 300 ms, a distant datacenter would often count as silent. The other methods have 2 s by themselves.
const ANSWER_TIME_MS = 900;
const SLOW_METHODS = ['explain', 'stack'];

// Several clusters may share an origin behind a proxy.
const TOKEN_KEY = `quern token ${location.pathname}`;

let token = '';
try {
  token = sessionStorage.getItem(TOKEN_KEY) ?? '';
} catch {
  // The browser forbids storage, so the token lasts until the page is reloaded.
}

export const hasToken = () => token !== '';

export function setToken(value) {
  token = value;
  try {
    if (value) sessionStorage.setItem(TOKEN_KEY, value);
    else sessionStorage.removeItem(TOKEN_KEY);
  } catch {
    // As above.
  }
}

// `status` is that of HTTP, or 0. `code` is empty if the answer did not come from a node.
const failure = (message, status = 0, code = '') => Object.assign(new Error(message), { status, code });

async function send(path, { headers, ...options } = {}) {
  let response;
  try {
    response = await fetch(`api/v1/${path}`, {
      ...options,
      headers: { ...headers, ...(token && { Authorization: `Bearer ${token}` }) },
      cache: 'no-store',
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
  } catch (error) {
    throw failure(error.name === 'TimeoutError' ? `The node did not answer within ${TIMEOUT_MS / 1000} s` : 'The node cannot be reached');
  }
  const body = await response.json().catch(() => null);
  if (response.ok && Array.isArray(body?.unanswered)) return body;
  if (typeof body?.code === 'string') throw failure(body.message, response.status, body.code);
  throw failure(`The answer (HTTP ${response.status}) is not that of a node; check the proxy`, response.status);
}

const getPage = (method, fields) => send(method + queryString(fields));

// Returns the response of a method that needs a writable port.
export const post = (method, fields) => send(method, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(fields) });

// Returns the response of a method. With `whole`, the name of its list, up to PAGES_MAX pages are joined.
export async function get(method, { whole, ...fields }) {
  if (!SLOW_METHODS.includes(method)) fields.timeout_ms = ANSWER_TIME_MS;
  const answer = await getPage(method, fields);
  for (let pages = 1; whole && answer.next && pages < PAGES_MAX; pages++) {
    const page = await getPage(method, { ...fields, after: answer.next });
    answer[whole].push(...page[whole]);
    answer.unanswered.push(...page.unanswered);
    answer.cost_ms += page.cost_ms;
    answer.next = page.next;
  }
  return answer;
}
