// The stacks of the handlers of one actor or grain.

import { h } from './dom.js';
import { duration } from './format.js';
import { badge, empty, loaded, name, targetLink } from './widgets.js';

const STACKS_MAX = 5;

// The frames of the runtime and its libraries are dimmed, so that the program's own stand out.
const LIBRARY = /^(?:(?:quern|boost|absl|std)::|make_fcontext)/;

export function stacks(page, target, node) {
  return [
    h('h3', null, 'Stack'),
    loaded(page.query('stack', { target, node, limit: STACKS_MAX }), (answer) =>
      answer.stacks.length === 0 ? empty('No handler is suspended or holds its worker.') : answer.stacks.map(stack)),
  ];
}

function stack({ message, running, waits_for: waitsFor, waited_ms: waitedMs, frames }) {
  return h('div.stack', null,
    h('p', null,
      running ? badge('holds its worker', 'bad') : badge('suspended', 'warn'),
      ' in ', message ? name(message) : 'a hook', waitedMs > 0 && ` for ${duration(waitedMs)}`,
      waitsFor && [', waits for ', targetLink(waitsFor)]),
    h('ol.frames', { start: 0, tabindex: 0 }, frames.map(frame)));
}

// A frame is an address and a function. The address is only in the tooltip, unless the function is unknown.
function frame(text) {
  const shown = text.replace(/^[0-9a-f]+ (?!\?$)/, '');
  return h('li', { class: LIBRARY.test(shown) && 'muted', title: text }, shown);
}
