// The problems of the cluster, each with its advice and with what can be done about it here.

import { post } from './api.js';
import { toneOfProblem } from './cluster.js';
import { h } from './dom.js';
import { countOf, words } from './format.js';
import { href } from './route.js';
import { badge, icon, nodeLink } from './widgets.js';

const PROBLEMS_UNFOLDED = 4;

// The page that says more about a problem, by its id.
const DETAILS = {
  actors_given_up: href('timeline', { lane: 'handlers' }),
  backlog: href('hot-spots', { sort: 'queued' }),
  dead_letters: href('dead-letters'),
  deadlock: href('waits'),
  failures: href('timeline'),
  long_wait: href('waits'),
  node_lost: href('timeline', { lane: 'members' }),
  nodes_lost: href('timeline', { lane: 'members' }),
  unanswered: href('map'),
  worker_held: href('timeline', { lane: 'handlers' }),
  workflows_failing: href('workflows', { phase: 'failing' }),
  workflows_stalled: href('workflows', { phase: 'stalled' }),
};

let dismissal = {}; // {key, result} of the last click on Dismiss; there is no result until it is confirmed

// One fault often shows on every node. The repetitions of a warning are folded, so that they hide no other problem.
export function problems(page, answer) {
  const all = answer.problems;
  const draw = (one) => problem(page, answer, one);
  const unfolded = all.filter((one, index) => one.severity === 'CRITICAL' || one.id !== all[index - 1]?.id).slice(0, PROBLEMS_UNFOLDED);
  const folded = all.filter((one) => !unfolded.includes(one)).map(draw);
  const isHealthy = all.length === 0 && answer.unanswered.length === 0;
  if (!all.some((one) => keyOf(one) === dismissal.key)) dismissal = {};
  return h('section.problems', { 'aria-label': 'Problems' },
    isHealthy && h('div.notice.good', null, icon('good'), h('p', null, h('b', null, 'No problems. '), 'Every node has answered.')),
    unfolded.map(draw),
    folded.length > 0 && h('details', null, h('summary', null, countOf(folded.length, 'more problem')), h('div.problems', null, folded)));
}

const keyOf = ({ id, node, subject }) => `${id} ${node} ${subject}`;

// "DATACENTER/" stands for all nodes of a datacenter, which the text names.
export function problem(page, answer, one) {
  const { id, node, text, advice } = one;
  const tone = toneOfProblem(one);
  const withCommands = advice.split(/(?<=: )(quern .+?)(?=\. |\.?$)/).map((part, index) => (index % 2 ? h('code', null, part) : part));
  return h('div.notice', { key: keyOf(one), class: tone }, icon(tone),
    h('div', null,
      h('p', null, badge(words(id), tone), ' ', node && !node.endsWith('/') && [nodeLink(node), ': '], h('b', null, text)),
      h('p.muted', null, withCommands),
      one.subject && answer.writable && h('p.actions', null, dismissButtons(page, one))),
    DETAILS[id] && h('a.button', { 'href': DETAILS[id], 'aria-label': `Show ${words(id)}` }, 'Show'));
}

function dismissButtons(page, one) {
  const key = keyOf(one);
  const set = (state) => {
    dismissal = state;
    page.redraw();
  };
  const dismiss = async () => {
    set({ key, result: 'Dismissing…' });
    set(await post('dismiss', { node: one.node, subject: one.subject })
      .then(() => ({ key, result: 'Dismissed.' }), (error) => ({ key, error: error.message })));
  };
  if (dismissal.key !== key) return h('button', { onclick: () => set({ key }) }, 'Dismiss');
  if (dismissal.result) return h('span', { role: 'status' }, dismissal.result);
  return [
    dismissal.error ? h('span.bad', { role: 'alert' }, dismissal.error) : 'Stop reporting this to all operators?',
    h('button', { key: 'no', onclick: () => set({}) }, 'Keep'),
    h('button', { key: 'yes', onclick: dismiss }, 'Yes, dismiss'),
  ];
}
