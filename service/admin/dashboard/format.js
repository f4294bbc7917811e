// Numbers and times as the dashboard writes them. A value that is not known is a dash.

const known = (format) => (value, ...rest) => (Number.isFinite(value) ? format(value, ...rest) : '–');
const digits = (value) => String(Number(value.toPrecision(3)));
const grouped = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const two = (value) => String(value).padStart(2, '0');

function scaled(value, base, units) {
  let unit = 0;
  for (; value >= 999.5 && unit < units.length - 1; unit++) value /= base;
  return digits(value) + units[unit];
}

// 1,234,567
export const count = known((value) => grouped.format(value));

// 1 node, 2 nodes
export const countOf = (value, noun) => `${count(value)} ${noun}${value === 1 ? '' : 's'}`;

// 0.25, 12.3k, 1.23M
export const compact = known((value) => scaled(value < 1 ? Number(value.toFixed(2)) : value, 1000, ['', 'k', 'M', 'G']));

export const bytes = known((value) => scaled(Math.round(value), 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB']));

export const percent = known((share) => (share > 0 && share < 0.0005 ? '<0.1%' : `${(share * 100).toFixed(share < 0.0995 ? 1 : 0)}%`));

// 120 µs, 3.4 ms, 12.5 s, 4 min 05 s, 3 h 20 min, 2 d 4 h
export const duration = known((ms) => {
  if (ms <= 0) return '0 ms';
  if (ms < 0.9995) return `${digits(ms * 1000)} µs`;
  if (ms < 999.5) return `${digits(ms)} ms`;
  if (ms < 59_950) return `${Number((ms / 1000).toFixed(1))} s`;
  const seconds = Math.round(ms / 1000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  if (hours === 0) return `${minutes} min ${two(seconds % 60)} s`;
  return hours < 24 ? `${hours} h ${two(minutes % 60)} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`;
});

// 14:03:59, in the browser's time zone
export const clock = known((ms) => {
  const date = new Date(ms);
  return [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':');
});

// 2031-04-09
export function day(ms) {
  const date = new Date(ms);
  return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())}`;
}

// "worker_held" becomes "worker held".
export const words = (identifier) => identifier.toLowerCase().replaceAll('_', ' ');

// Orders "node-2" before "node-10".
export const byName = new Intl.Collator('en', { numeric: true }).compare;
