// The stored workflows by kind and state, and one of them beside the list.

import { h } from './dom.js';
import { clock, count, countOf, duration } from './format.js';
import { card, choices, empty, link, loaded, name, pager, search, split, table } from './widgets.js';
import { details, stateOf } from './workflow.js';
import { forgetSearch, searched } from './workflow_search.js';

const FILTERS = ['failing', 'stalled', 'running', 'waiting', 'succeeded', 'failed', 'cancelled'];

let known = { kind_names: [], datacenter_names: [] }; // from the latest answer, so that the switches stay while a list loads

export function workflows(page) {
  const { phase, after, datacenter, target = '' } = page.fields;
  const isOne = target.includes('/');
  const kind = (!isOne && target) || page.fields.kind;
  const fields = { target: kind, phase, datacenter, after };
  if (!phase) forgetSearch();
  const list = phase ? searched(page, fields) : page.query('workflows', fields);
  known = list.answer ?? known;
  const finder = search({
    label: 'Kind and key of a workflow', placeholder: 'kind/key', value: target, button: 'Open',
    submit: (text) => page.go(text.includes('/') ? { target: text, steps: '' } : { kind: text.trim(), target: '', after: '' }),
  });
  const options = (values) => values.map((one) => [one, one]);
  const chosen = {
    fields: { kind, phase, datacenter: datacenter ?? known.datacenter },
    href: (changes) => page.href({ kind, target: isOne && target, ...changes }),
  };
  return split(card('Workflows', finder,
    h('div.switches.filters', null,
      choices(chosen, 'phase', [['', 'all'], ...options(FILTERS)]),
      choices(chosen, 'kind', [['', 'all kinds'], ...options(known.kind_names)]),
      known.datacenter_names.length > 1 && choices(chosen, 'datacenter', options(known.datacenter_names))),
    loaded(list, (answer) => [rows(page, answer, list.isBusy), list.proceed ? progress(page, list) : pager(page, answer.next)]),
  ), details(page, isOne && target));
}

function rows(page, answer, isBusy) {
  const error = ({ phase, error: own, steps: [step] }) => (phase === 'cancelled' && step?.last_failure) || own || step?.error;
  const columns = [
    { title: 'Workflow', class: 'key', cell: (row) => link(page.href({ target: row.target, steps: '' }), name(row.target)) },
    { title: 'Phase', cell: stateOf },
    { title: 'Step', cell: (row) => [name(row.steps[0]?.name), error(row) && h('p.muted.error', null, error(row))] },
    { title: 'Attempts', class: 'number minor', cell: (row) => row.steps[0]?.attempts > 0 && count(row.steps[0].attempts) },
    { title: 'Age', class: 'number minor', cell: (row) => row.started_at_ms > 0 && duration(row.age_ms) },
  ];
  if (answer.workflows.length > 0) {
    return table(columns, answer.workflows, (row) => ({ key: row.target, class: row.target === page.fields.target && 'chosen' }));
  }
  if (isBusy || answer.next) return empty('No such workflow was found so far.');
  return empty(`No ${page.fields.after ? 'further ' : ''}such workflow is stored${answer.datacenter && ` in ${answer.datacenter}`}.`);
}

function progress(page, { answer, error, isBusy, isFull, endedAt, proceed }) {
  const read = countOf(answer.searched, 'workflow');
  const act = (change) => () => {
    change();
    page.redraw();
  };
  return [
    h('footer.search-state', null,
      h('span.muted', { role: 'status' }, isBusy ? `Searching… ${read} so far.` : `Searched ${read} at ${clock(endedAt)}.`),
      error && h('span.bad', { role: 'alert' }, error.message),
      !isBusy && answer.next && !isFull && h('button', { key: 'on', onclick: act(proceed) }, 'Continue the search'),
      !isBusy && h('button', { onclick: act(forgetSearch) }, 'Search again')),
    pager(page, isFull && answer.next),
  ];
}
