// The events of the cluster, as marks along an axis of time and as a list.

import { h } from './dom.js';
import { clock, count, day, words } from './format.js';
import { badge, card, choices, empty, loaded, muted, name, nodeLink, pager, table } from './widgets.js';

const SPAN_MS_MIN = 60_000;
const TICKS = [0, 0.25, 0.5, 0.75, 1];

// The last lane also takes the types that a later version adds.
const LANES = [
  { id: 'members', title: 'Members', types: ['joined', 'drained', 'left', 'evicted', 'coordinator', 'datacenter_lost', 'datacenter_back'] },
  { id: 'grains', title: 'Grains', types: ['grains_moved', 'move_failed', 'activation_failed'] },
  { id: 'handlers', title: 'Handlers', types: ['worker_held', 'actor_failed', 'actor_given_up'] },
  { id: 'changes', title: 'Changes', types: ['change'] },
];

const TONES = {
  joined: 'good', datacenter_back: 'good', datacenter_lost: 'bad', drained: 'warn', left: 'warn', worker_held: 'warn',
  evicted: 'bad', move_failed: 'bad', activation_failed: 'bad', actor_failed: 'bad', actor_given_up: 'bad',
};

const laneOf = (event) => LANES.find((lane) => lane.types.includes(event.type)) ?? LANES.at(-1);
const toneOf = (event) => TONES[event.type] ?? 'info';
const keyOf = (event) => [event.time_ms, event.type, event.subject, event.node].join(' ');
const timeOf = (ms) => (day(ms) === day(Date.now()) ? clock(ms) : `${day(ms)} ${clock(ms)}`);

const COLUMNS = [
  { title: 'Time', class: 'time', cell: (event) => h('time', { title: new Date(event.time_ms).toISOString() }, timeOf(event.time_ms)) },
  { title: 'Event', cell: (event) => [badge(words(event.type), toneOf(event)), event.count > 1 && muted(` ×${count(event.count)}`)] },
  { title: 'Subject', cell: (event) => [name(event.subject), ' ', muted(event.text)] },
  { title: 'Reported by', class: 'minor', cell: (event) => nodeLink(event.node) },
];

export function timeline(page) {
  const { lane, after } = page.fields;
  return loaded(page.query('timeline', { limit: 200, after }), ({ events, next }) => {
    const shown = events.filter((event) => !lane || laneOf(event).id === lane);
    return [
      events.length > 0 && lanes(events, after ? 0 : Date.now()),
      card('Events', choices(page, 'lane', [['', 'All'], ...LANES.map(({ id, title }) => [id, title])]),
        shown.length === 0 ? empty('No events.') : table(COLUMNS, shown, (event) => ({ key: keyOf(event) })),
        pager(page, next, ['Latest', 'Older'])),
    ];
  });
}

// The list says the same, so screen readers skip this picture.
function lanes(events, now) {
  const times = events.map((event) => event.time_ms);
  const end = Math.max(now, ...times);
  const span = Math.max(end - Math.min(...times), SPAN_MS_MIN);
  const mark = (event) => h('i', {
    key: keyOf(event), class: toneOf(event), style: { '--at': 1 - (end - event.time_ms) / span },
    title: `${timeOf(event.time_ms)} ${words(event.type)}: ${event.subject}`,
  });
  return h('div.card.lanes', { 'aria-hidden': 'true' },
    LANES.map((lane) => [muted(lane.title), h('div.lane', null, events.filter((event) => laneOf(event) === lane).reverse().map(mark))]),
    h('div.ticks.muted', null, TICKS.map((share) => h('span', null, timeOf(end - (1 - share) * span)))));
}
