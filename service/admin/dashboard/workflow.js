// One workflow: how it has ended, its result, its steps, and the changes that can have an effect on it.

import { get, post } from './api.js';
import { h } from './dom.js';
import { clock, count, countOf, day, duration } from './format.js';
import { badge, empty, facts, loaded, muted, name, panel } from './widgets.js';
import { forgetSearch } from './workflow_search.js';

const TONES = { running: 'info', failing: 'bad', stalled: 'bad', unreadable: 'bad', succeeded: 'good', done: 'good', failed: 'warn' };
const NEEDS_WRITABLE = 'only a node with QUERN_ADMIN_WRITABLE=yes allows that';

const CHANGES = {
  Retry: {
    refusal: 'why_no_retry',
    question: 'It runs again now, without waiting for its next attempt.',
    done: 'It runs again. Its steps show how that ends.',
    verb: 'retried',
  },
  Cancel: {
    refusal: 'why_no_cancel',
    question: 'Its wait ends with CANCELLED, and its remaining steps run. This cannot be undone.',
    done: 'It is cancelled: its wait has ended, and its remaining steps run.',
    verb: 'cancelled',
  },
};

let open = null; // {target, datacenter, asks, isSending, outcome, result} of the workflow in the panel

const stateBadge = (state) => badge(state, TONES[state]);
export const stateOf = ({ phase, failing }) => stateBadge(failing && phase !== 'stalled' ? 'failing' : phase);
const moment = (ms) => ms > 0 && `${day(ms)} ${clock(ms)}`;

// Returns the panel, or nothing without a target.
export function details(page, target) {
  const { datacenter, steps: after } = page.fields;
  if (open?.target !== target || open.datacenter !== datacenter) open = { target, datacenter };
  return target && panel(target, page.href({ target: '', steps: '' }),
    loaded(page.query('workflows', { target, datacenter, after }), ({ workflows: [one], writable, next }) => [
      facts([
        ['Phase', [stateOf(one), one.queued && muted(' waits for a place on its node')]],
        ['Error', one.error],
        ['Cancellation', one.awaits_cancellation && 'is stored, and has reached no wait yet'],
        ['Started', moment(one.started_at_ms)],
        ['Ended', moment(one.ended_at_ms)],
        ['Unread signals', one.unread_signals > 0 && count(one.unread_signals)],
        ['Version', String(one.version)],
      ]),
      changes(page, one, writable),
      one.has_result && result(page, one, writable),
      h('section', { 'aria-label': 'Steps' }, h('h3', null, 'Steps'),
        one.steps.length > 0 ? h('ol.steps', null, one.steps.map(step)) : empty('No step is recorded.')),
      (next || after) && h('footer', null,
        next && h('a.button', { key: 'earlier', href: page.href({ steps: next }) }, 'Earlier steps'),
        after && h('a.button', { href: page.href({ steps: '' }) }, 'Latest steps')),
    ]));
}

function step(one) {
  const { began_at_ms: began, ended_at_ms: ended, due_in_ms: dueIn } = one;
  const notes = [
    one.sort,
    moment(began),
    began > 0 && ended >= began && `took ${duration(ended - began)}`,
    one.attempts > 0 && countOf(one.attempts, 'attempt'),
    one.count > 0 && `${count(one.count_ended)} of ${count(one.count)} ended, ${count(one.count_failed)} failed`,
    dueIn > 0 && `${one.state === 'failing' ? 'next' : 'ends'} in ${duration(dueIn)}`,
  ];
  return h('li', null,
    h('header', null, name(one.name), stateBadge(one.state)),
    h('p.muted', null, notes.filter(Boolean).join(' · ')),
    one.error && h('p', { class: TONES[one.state] === 'bad' && 'bad' }, one.error),
    one.last_failure && h('p.muted', null, `Last error: ${one.last_failure}`));
}

// The node records each read of a result, so it is read once per opening of the panel.
function result(page, one, writable) {
  const { target, datacenter } = open;
  if (writable && open.result?.startedAt !== one.started_at_ms) {
    const query = open.result = { startedAt: one.started_at_ms };
    post('workflow-result', { target, datacenter }).then(
      (answer) => (query.answer = answer),
      (error) => (query.error = { code: error.code || 'UNAVAILABLE', message: error.message }),
    ).then(page.redraw);
  }
  // Integers beyond 32 bits are strings, so parsing loses no digit.
  const json = ({ workflows: [{ result_json: text, result_notes: notes }] }) => [
    notes.map((note) => h('p.muted', null, note)),
    text && h('pre', { tabindex: 0 }, JSON.stringify(JSON.parse(text), null, 2)),
  ];
  return h('section.stored', { 'aria-label': 'Result' }, h('h3', null, 'Result'),
    writable ? loaded(open.result, json) : h('p.muted', null, `It is users’ data, and is not shown: ${NEEDS_WRITABLE}.`));
}

function changes(page, one, writable) {
  const own = open;
  const set = (values) => {
    Object.assign(own, values);
    page.redraw();
  };
  // The second click of a double click would land on whatever has replaced the button.
  const button = (label, act, properties) => h('button', { key: label, onclick: (event) => event.detail > 1 || act(), ...properties }, label);
  const refusalOf = (change) => one[CHANGES[change].refusal] || (!writable && NEEDS_WRITABLE);
  if (own.asks && refusalOf(own.asks)) {
    Object.assign(own, { asks: null, outcome: { tone: 'warn', text: `It was not ${CHANGES[own.asks].verb}: ${refusalOf(own.asks)}.` } });
  }
  const confirm = async (change) => {
    set({ asks: null, isSending: true, outcome: { tone: 'info', text: 'The request is under way…' } });
    const outcome = await send(own, change);
    forgetSearch();
    set({ isSending: false, outcome });
  };
  const isOver = ['succeeded', 'failed', 'cancelled'].includes(one.phase);
  const offers = isOver || own.isSending || own.asks ? [] : Object.keys(CHANGES);
  return h('section.changes', { 'aria-label': 'Changes' },
    own.outcome && h('p.notice', { role: 'status', class: own.outcome.tone }, own.outcome.text),
    own.asks && h('div.notice.warn', { 'role': 'alertdialog', 'aria-label': `${own.asks} this workflow?` }, h('div', null,
      h('p', null, h('b', null, `${own.asks} this workflow? `), CHANGES[own.asks].question),
      h('p.switches', null,
        button(`Yes, ${own.asks.toLowerCase()} it`, () => confirm(own.asks)),
        button('No', () => set({ asks: null }), { created: (element) => element.focus() })))),
    h('p.switches', null, offers.map((change) => !refusalOf(change) && button(change, () => set({ asks: change, outcome: null })))),
    offers.map((change) => refusalOf(change) && h('p.muted', null, `It cannot be ${CHANGES[change].verb}: ${refusalOf(change)}.`)));
}

// Returns what has happened. Only the stored workflow shows whether a cancellation that was not answered is still to come.
async function send({ target, datacenter }, change) {
  const { done, verb } = CHANGES[change];
  try {
    await post('ask', { target, datacenter, message: `quern.${change}Workflow` });
    return { tone: 'good', text: done };
  } catch ({ code, message }) {
    if (code && code !== 'DEADLINE_EXCEEDED') return { tone: 'bad', text: `It was not ${verb}: ${message}.` };
    const now = await get('workflows', { target, datacenter }).catch(() => null);
    const isStored = change === 'Cancel' && now?.workflows[0].awaits_cancellation;
    return { tone: 'warn', text: isStored
      ? 'It had reached no wait in time, so the request was stored. It ends the next wait; without one, the workflow finishes as usual.'
      : `It is unknown whether it was ${verb}: ${message}.` };
  }
}
