// The frame of the dashboard: navigation, the state of the connection, and the page that the route names.
//
// A page is a function that gets {fields, query, href, go, redraw} and returns a description (dom.js). It is called again
// after each answer and each change of the route.

import { actors } from './actors.js';
import { get } from './api.js';
import { callCharts, calls } from './calls.js';
import { deadLetters } from './dead_letters.js';
import { h, patch } from './dom.js';
import { clock, count, duration } from './format.js';
import { grains } from './grains.js';
import { hotSpots } from './hot_spots.js';
import { login } from './login.js';
import { map } from './map.js';
import { charts, overview } from './overview.js';
import { Poller } from './poller.js';
import { href, parseRoute } from './route.js';
import { steadily } from './steady.js';
import { startTheme } from './theme.js';
import { timeline } from './timeline.js';
import { waits } from './waits.js';
import { empty, icon, iconButton, muted, name, pathIcon } from './widgets.js';
import { workflows } from './workflows.js';

const UNANSWERED_UNFOLDED = 3;

// The id is the route of a page, and the outline is the path of its icon.
const PAGES = [
  { id: 'overview', title: 'Overview', draw: overview, outline: 'M1.5 8.5h3l2-5.5 3 10 2-4.5h3' },
  { id: 'calls', title: 'Calls', draw: calls, outline: 'M2 5h11M10 2l3 3-3 3M14 11H3M6 8l-3 3 3 3' },
  { id: 'map', title: 'Map', draw: map, outline: 'M1.5 2.5h5v4h-5zM9.5 9.5h5v4h-5zM6.5 4.5H12v5M4 6.5v5h5.5' },
  { id: 'actors', title: 'Actors', draw: actors, outline: 'M2 3h8M4 3v10h3M4 8h3M9.5 8H14M9.5 13H14' },
  { id: 'hot-spots', title: 'Hot spots', draw: hotSpots,
    outline: 'M8 1.5c.5 3 4.5 4.5 4.5 8.5a4.5 4.5 0 0 1-9 0c0-1.5.7-2.7 1.7-3.5C5.5 8 6.5 8.5 7 8.5 6.5 6 6.5 3.5 8 1.5z' },
  { id: 'grains', title: 'Grains', draw: grains, outline: 'M2.5 2.5h4v4h-4zM9.5 2.5h4v4h-4zM2.5 9.5h4v4h-4zM9.5 9.5h4v4h-4z' },
  { id: 'workflows', title: 'Workflows', draw: workflows, outline: 'M1.5 13.5h4v-4h4v-4h4v-4' },
  { id: 'timeline', title: 'Timeline', draw: timeline, outline: 'M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13zM8 4.5V8l2.5 1.5' },
  { id: 'waits', title: 'Waits', draw: waits, outline: 'M3.5 1.5h9M3.5 14.5h9M4.5 1.5c0 5 7 8 7 13M11.5 1.5c0 5-7 8-7 13' },
  { id: 'dead-letters', title: 'Dead letters', draw: deadLetters, outline: 'M1.5 3.5h13v9h-13zM1.5 4 8 9l6.5-5' },
];
const NO_PAGE = { title: 'No such page', draw: () => empty('Choose a page in the navigation.') };

let identity = null; // the latest answer of Overview, for the names of the cluster and the asked node

const poller = new Poller(async (method, fields) => {
  const answer = await get(method, fields);
  if (method === 'overview') identity = answer;
  return answer;
}, steadily(redraw));

const switchTheme = startTheme(() => [...charts, ...callCharts].forEach((chart) => chart.repaint()));

function redraw() {
  const { page: id, fields } = parseRoute(location.hash);
  const { title, draw } = PAGES.find((page) => page.id === id) ?? NO_PAGE;
  const hrefWith = (changes) => href(id, { ...fields, ...changes });
  poller.setActive(false);
  const content = poller.track((query) => {
    if (!identity && !['overview', 'calls', 'map', 'actors'].includes(id)) query('overview', { limit: 1 });
    try {
      return draw({ fields, query, href: hrefWith, go: (changes) => location.assign(hrefWith(changes)), redraw });
    } catch (error) {
      reportError(error); // the frame is still drawn, so that the former page does not pass for this one
      return h('p.empty.bad', { role: 'alert' }, `This page cannot show what its address names: ${error.message}`);
    }
  });
  const { stale, unauthorized } = poller;
  poller.setActive(!document.hidden && !unauthorized);
  document.title = [stale && 'Stale', title, identity?.cluster, 'Quern'].filter(Boolean).join(' · ');
  patch(document.getElementById('app'), [
    h('button.skip', { onclick: () => document.querySelector('main').focus() }, 'Skip to the page'),
    sidebar(id),
    h('main', { tabindex: -1 },
      h('header', null, h('h1', null, title), controls(stale, unauthorized)),
      stale && staleNotice(stale),
      !stale && !unauthorized && id !== 'overview' && unansweredNotice(poller.unanswered), // the overview lists them as problems
      unauthorized ? login(retry) : h('div.column', { key: id, class: stale && 'stale' }, content)),
  ]);
}

function retry() {
  poller.refresh();
  poller.setActive(true);
}

function sidebar(current) {
  return h('div.sidebar', null,
    h('div.brand', null, h('img', { src: 'icon.svg', alt: '', width: 30, height: 30 }),
      h('div', null, h('b', null, identity?.cluster || 'Quern'), identity && muted(`via ${identity.asked_node}`))),
    h('nav', { 'aria-label': 'Pages' }, PAGES.map(({ id, title, outline }) =>
      h('a', { 'href': href(id), 'aria-current': id === current ? 'page' : null }, pathIcon(outline), title))));
}

function controls(stale, unauthorized) {
  const togglePause = () => {
    poller.paused = !poller.paused;
    redraw();
  };
  const interval = duration(Math.round(poller.intervalMs / 1000) * 1000);
  let [tone, text] = ['good', `Live, every ${interval}`];
  if (poller.paused) [tone, text] = ['warn', 'Paused'];
  if (stale || unauthorized) [tone, text] = ['bad', 'Not connected'];
  return h('div.controls', null,
    h('span.pulse', { class: tone, title: 'The pause between requests is a hundred times their cost, and at least a second' }, text),
    poller.paused ? iconButton('resume', 'Resume', togglePause) : iconButton('pause', 'Pause', togglePause),
    iconButton('refresh', 'Refresh now', retry),
    iconButton('theme', 'Switch between dark and light', switchTheme));
}

function staleNotice({ since, why, retryAt }) {
  return h('div.notice.bad', null, icon('bad'),
    h('p', null,
      h('b', { role: 'alert' }, since ? `Stale since ${clock(since)}.` : 'No data.'),
      ` ${why}.`, Number.isFinite(retryAt) && ` The next attempt is at ${clock(retryAt)}.`),
    h('button', { onclick: retry }, 'Try now'));
}

function unansweredNotice(unanswered) {
  const lines = unanswered.map(({ node, why }) => h('p', null, h('b', null, name(node.replace(/\/$/, ''))), ' did not answer', muted(`: ${why}`)));
  const folded = lines.slice(UNANSWERED_UNFOLDED);
  return lines.length > 0 && h('div.notice.warn.unanswered', null, icon('warn'), h('div', null,
    lines.slice(0, UNANSWERED_UNFOLDED),
    folded.length > 0 && h('details', null, h('summary', null, `${count(folded.length)} more`), folded)));
}

addEventListener('hashchange', ({ oldURL }) => {
  if (parseRoute(new URL(oldURL).hash).page !== parseRoute(location.hash).page) scrollTo(0, 0);
  redraw();
});
document.addEventListener('visibilitychange', redraw);
redraw();
