// The stored state of one grain. It is users' data and the node records each read, so only a click loads it.

import { post } from './api.js';
import { h } from './dom.js';
import { clock, count } from './format.js';
import { facts, loaded, muted, name } from './widgets.js';

let latest = null; // {target, answer, error, readAt} of the last click

async function read(page, target) {
  const query = latest = { target };
  page.redraw();
  try {
    Object.assign(query, { answer: await post('state', { target }), readAt: Date.now() });
  } catch (error) {
    query.error = { code: error.code || 'UNAVAILABLE', message: error.message };
  }
  page.redraw();
}

export function storedState(page, target) {
  if (latest?.target !== target) latest = null;
  return h('section.stored', { 'aria-label': 'Stored state' },
    h('h3', null, 'Stored state'),
    h('button', { onclick: () => read(page, target) }, latest ? 'Read again' : 'Show'),
    latest && loaded(latest, record));
}

function record(state) {
  const hasValue = state.form !== 'none';
  const hidden = state.marks_total - state.marks.length;
  return [
    facts([
      ['Read', `at ${clock(latest.readAt)} by ${state.read_by}`],
      ['Schema version', hasValue && String(state.schema_version)],
      ['Bytes', hasValue && count(state.bytes)],
      ['In its outbox', 'outbox_messages' in state && count(state.outbox_messages)],
      ['Events', state.last_event > 0 && `${count(state.events)}, up to number ${count(state.last_event)}`],
      ['Stored replies', state.stored_replies > 0 && count(state.stored_replies)],
      ['Marks', state.marks_total > 0 && [
        state.marks.map(({ source, sequence }) => h('div', null, name(source), `: ${sequence}`)),
        hidden > 0 && muted(`and ${count(hidden)} more`),
      ]],
    ]),
    state.notes.map((note) => h('p.muted', null, note)),
    // Integers beyond 32 bits are strings, so parsing loses no digit.
    h('pre', { tabindex: 0 }, JSON.stringify(JSON.parse(state.value_json), null, 2)),
  ];
}
