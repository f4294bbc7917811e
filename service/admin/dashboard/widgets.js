// The parts of which the pages are made.

import { h } from './dom.js';
import { href, targetHref } from './route.js';

// Paths on a grid of 16 by 16.
const ICONS = {
  good: 'M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13zM5 8.2l2 2 4-4.2',
  warn: 'M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.1',
  bad: 'M5.3 1.5h5.4l3.8 3.8v5.4l-3.8 3.8H5.3l-3.8-3.8V5.3zM8 4.5v4M8 11v.1',
  theme: 'M13.5 9.5a6 6 0 1 1-7-7 5 5 0 0 0 7 7z',
  pause: 'M5.5 3v10M10.5 3v10',
  resume: 'M4.5 2.5l8 5.5-8 5.5z',
  refresh: 'M13.5 2v3.5H10M13.2 5.5A5.8 5.8 0 1 0 13.8 9',
  close: 'M3.5 3.5l9 9M12.5 3.5l-9 9',
  open: 'M6 3.5 10.5 8 6 12.5',
};

export const pathIcon = (d) => h('svg.icon', { 'viewBox': '0 0 16 16', 'aria-hidden': 'true' }, h('path', { d }));

export const icon = (name) => pathIcon(ICONS[name]);

export const iconButton = (name, label, onclick) => h('button.plain', { 'aria-label': label, 'title': label, onclick }, icon(name));

// A tone is "good", "warn", "bad", "info" or empty. Colour is never the only sign: a word or an icon says the same.
export const badge = (text, tone) => h('span.badge', { class: tone }, text);

// The style sheet puts quotes around a name with a space at one end.
export const name = (text) => h('bdi.name', { class: /^\s|\s$/.test(text ?? '') && 'spaced' }, text);

// An actor without a given name has a `title` that says what it is.
export const titled = (target, title) => (title ? [title, ' ', h('span.muted', null, name(target))] : name(target));

export const muted = (...content) => h('span.muted', null, content);

export const link = (target, ...content) => h('a', { href: target }, content);

export const nodeLink = (node) => node && h('a.node-link', { href: href('map', { node }) }, node);

export const targetLink = (target, node, title) => target && link(targetHref(target, node), titled(target, title));

export const empty = (...content) => h('p.empty', null, content);

// A bar that is filled to `share`, from 0 to 1.
export const meter = (share, tone) => h('span.meter', { class: tone, style: { '--share': Math.min(share || 0, 1) } });

export const card = (title, controls, ...content) =>
  h('section.card', { 'key': title, 'aria-label': title }, h('header', null, h('h2', null, title), controls), content);

// A list of [term, value]; those without a value are left out.
export const facts = (pairs) =>
  h('dl.facts', null, pairs.filter(([, value]) => value).map(([term, value]) => [h('dt', null, term), h('dd', null, value)]));

// Returns `draw(answer)`, or what stands in for it while there is none.
export function loaded({ answer, error }, draw) {
  if (answer) return draw(answer);
  if (!error) return h('p.empty', { 'aria-busy': 'true' }, 'Loading…');
  return error.code ? h('p.empty.bad', { role: 'alert' }, error.message) : empty('No data');
}

// `columns` are {title, cell(row), class}: the class "number" aligns right, and "minor" hides a column in a narrow card.
// `propertiesOf(row)` returns at least the row's key. A click on a row follows the link in its first cell.
export function table(columns, rows, propertiesOf) {
  return h('div.scroll', null, h('table', null,
    h('thead', null, h('tr', null, columns.map((column) => h('th', { scope: 'col', class: column.class }, column.title)))),
    h('tbody', { onclick: openRow }, rows.map((row) =>
      h('tr', propertiesOf(row), columns.map((column) => h('td', { class: column.class }, column.cell(row))))))));
}

function openRow({ target }) {
  if (!target.closest('a, button, input') && getSelection().isCollapsed) target.closest('tr')?.cells[0].querySelector('a')?.click();
}

// Links that set one field of the route. `options` is a list of [value, label], with the default first.
export function choices(page, field, options) {
  const chosen = page.fields[field] ?? options[0][0];
  return h('nav.choices', { 'aria-label': field }, options.map(([value, label]) =>
    h('a', { 'href': page.href({ [field]: value, after: '' }), 'aria-current': String(value === chosen) }, label)));
}

// The switch that shows Quern's own actors and grains as well. Its field is `own`.
export const ownSwitch = (page) => choices(page, 'own', [['', 'Program'], ['yes', 'With Quern’s own']]);

// The links below a list that has several pages. The browser's Back button leads to the previous one.
export function pager(page, next, labels = ['First page', 'Next page']) {
  return (page.fields.after || next) && h('footer', null,
    page.fields.after && h('a.button', { key: 'first', href: page.href({ after: '' }) }, labels[0]),
    next && h('a.button', { key: 'next', href: page.href({ after: next }) }, labels[1]));
}

// Keys and names may end with a space, but no target begins with one. So only a text that does has been padded.
export const unpadded = (text) => (/^\s/.test(text) ? text.trim() : text);

// Offers the target without the spaces at its end, which may have been typed by mistake.
export const spaceHint = (page, target) => target !== target.trimEnd() && h('p.muted.hint', null,
  'This name ends with a space. Without it: ', link(page.href({ target: target.trimEnd() }), name(target.trimEnd())));

// A form with one field of text. `submit` gets the text as it was typed.
export function search({ label, placeholder, value = '', button, submit }) {
  const onsubmit = (event) => {
    event.preventDefault();
    submit(event.target.elements.text.value);
  };
  return h('form.search', { role: 'search', onsubmit },
    h('input', { 'name': 'text', 'aria-label': label, placeholder, value, 'autocapitalize': 'off', 'autocomplete': 'off', 'spellcheck': 'false' }),
    h('button', null, button));
}

// A page with details beside it, or above it if the window is narrow.
export const split = (main, details) => h('div.split', null, h('div.column', null, main), details);

// The details of one thing. They take the focus when they open, and return it when they close.
export function panel(title, closedHref, ...content) {
  const created = (element) => {
    element.opener = document.activeElement;
    element.focus();
  };
  const close = (event) => {
    event.currentTarget.closest('.panel').opener?.focus();
    location.hash = closedHref;
  };
  const onkeydown = (event) => void (event.key === 'Escape' && close(event));
  return h('aside.card.panel', { 'key': title, 'aria-label': 'Details', 'tabindex': -1, created, onkeydown },
    h('header', null, h('h2', null, name(title)), iconButton('close', 'Close', close)), content);
}
