// The real processes of the browser test: a cluster of `quern dev`, a single node, and a proxy before an admin port.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import http from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';

export const PATIENCE_MS = 90_000;
export const MARKUP = '<img src=x onerror=alert(1)>&amp;"\'#?%+'; // as in shop_node.cc

// Calls `check` until it no longer throws, and returns its result.
export async function eventually(check, patienceMs = PATIENCE_MS) {
  for (const deadline = performance.now() + patienceMs; ; await pause(100)) {
    try {
      return await check();
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
  }
}

// Starts a program, and returns {match, stop, latest} once a line of its output matches `ready`. `latest` has its last lines.
export async function start(program, args, ready, env = {}) {
  const child = spawn(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] });
  const terminate = () => child.kill('SIGTERM');
  process.once('exit', terminate);
  const exited = once(child, 'exit').finally(() => process.off('exit', terminate));
  const latest = [];
  const match = await new Promise((resolve, reject) => {
    const fail = (why) => reject(new Error(`${program} ${why}:\n${latest.join('\n')}`));
    setTimeout(() => fail('is not ready in time'), PATIENCE_MS).unref();
    exited.then(() => fail('has exited'), reject);
    for (const input of [child.stdout, child.stderr]) {
      createInterface({ input }).on('line', (line) => {
        if (latest.push(line) > 20) latest.shift();
        if (ready.test(line)) resolve(ready.exec(line));
      });
    }
  }).catch((error) => {
    terminate();
    throw error;
  });
  const stop = async (signal = 'SIGTERM') => {
    child.kill(signal);
    await exited;
  };
  return { match, stop, latest };
}

const shopNode = (build) => join(build, 'tests/service/admin/dashboard/quern_shop_node');

// Starts two datacenters of two nodes. `url` is the admin port of us-east/node-1.
export async function startCluster(build, { name = `shop-${process.pid}`, crowd = 0, env } = {}) {
  const quern = join(build, 'tools/quern');
  const args = ['dev', '--cluster', name, '--dcs', 'us-east,eu-west', '--nodes', '2', '--rtt', '40ms', '--json', '--', shopNode(build), String(crowd)];
  const { match, stop } = await start(quern, args, /^\{"cluster".*/, env);
  const adminOf = (wanted) => JSON.parse(match[0]).nodes.find((node) => node.name === wanted).admin;
  const url = adminOf('us-east/node-1').replace(/\/?$/, '/');

  // Returns an answer to which all nodes have contributed.
  const api = async (method, fields = {}) => {
    const response = await fetch(`${url}api/v1/${method}?${new URLSearchParams({ timeout_ms: 5000, ...fields })}`);
    const answer = await response.json();
    if (!response.ok || answer.unanswered.length > 0) throw new Error(`${method}: ${JSON.stringify(answer)}`);
    return answer;
  };
  // Returns what `quern check` prints, whatever its exit code.
  const check = (node = 'us-east/node-1') =>
    promisify(execFile)(quern, ['check', '--admin', adminOf(node), '--timeout', '5s']).catch((failed) => failed).then(({ stdout }) => stdout || Promise.reject(new Error('no output')));
  return { name, url, api, check, stop, steer: (...words) => promisify(execFile)(quern, ['dev', ...words, '--cluster', name]) };
}

// Starts a node that is a cluster by itself, and no datacenter.
export async function startNode(build, env = {}) {
  const { match, stop, latest } = await start(shopNode(build), [], /admin port listens.*(http:\/\/[\d.:]+)/, { QUERN_ADMIN_LISTEN: '127.0.0.1:0', ...env });
  let httpUrl;
  return { url: `${match[1]}/`, stop, httpUrl: () => (httpUrl ??= /HTTP port listens.*(http:\/\/[\d.:]+)/.exec(latest.join('\n'))?.[1]) };
}

// Serves `target` below a prefix, and nothing else. `calls` counts the requests to the API, and `target` may be changed.
export async function startProxy(target) {
  const prefix = '/ops/shop/';
  const proxy = { target, calls: 0 };
  const server = http.createServer((request, response) => {
    if (!request.url.startsWith(prefix)) return response.writeHead(404).end();
    if (request.url.includes('/api/')) proxy.calls++;
    const forwarded = http.get(proxy.target + request.url.slice(prefix.length), { headers: request.headers, agent: false }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode, answer.headers)));
    return forwarded.on('error', () => (response.headersSent ? response.destroy() : response.writeHead(502).end('<h1>Bad Gateway</h1>')));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const stop = () => server.close().closeAllConnections();
  return Object.assign(proxy, { url: `http://127.0.0.1:${server.address().port}${prefix}`, stop });
}
