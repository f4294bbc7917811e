// A chart of rates over time, drawn by Chart.js 3 or 4. Its legend shows the latest values, or those under the pointer.
// In a program that was built without the library, a chart is only its legend.

import { DECIMAL_STEPS, ticksOf, TIME_STEPS_MS } from './axis.js';
import { h, patch } from './dom.js';
import { clock } from './format.js';

const ChartJs = globalThis.Chart;
export const canDraw = ChartJs !== undefined;

const SPAN_MS_MIN = 60_000;
const VALUE_PARTS_MAX = 4;

// In pixels.
const VALUE_AXIS_WIDTH = 54;
const TIME_LABEL_WIDTH = 48;
const TIME_LABEL_DISTANCE_MIN = 62;

export class Chart {
  // All charts have the same width and times, and share the pointer.
  static #all = [];
  static #pointerX = null;

  element = Object.assign(document.createElement('section'), { className: 'card chart' });

  #options;
  #canvas = document.createElement('canvas');
  #plot = null;
  #history = [];

  // `series` is a list of {label, counter, per, tone}. With `per`, it shows the ratio of two counters.
  // `scale` multiplies their rates; `steps` are the distances of grid lines.
  constructor(options) {
    this.#options = { scale: 1, steps: DECIMAL_STEPS, ...options };
    this.#drawCard();
    if (!canDraw) return;
    Chart.#all.push(this);
    this.#canvas.onpointermove = (event) => Chart.#pointAt(event.offsetX);
    this.#canvas.onpointerleave = () => Chart.#pointAt(null);
    new ResizeObserver(([{ contentRect }]) => this.#resize(contentRect)).observe(this.#canvas.parentElement);
  }

  // Shows Rates.history.
  show(history) {
    if (history === this.#history) return;
    this.#history = history;
    this.repaint();
  }

  // Draws the chart again, in the colours of the present theme.
  repaint() {
    if (this.#plot && this.element.isConnected) {
      const datasets = this.#datasets();
      this.#plot.data.datasets = datasets;
      this.#plot.options.scales = { x: this.#timeAxis(), y: this.#valueAxis(datasets) };
      this.#plot.update();
    }
    this.#drawCard();
  }

  static #pointAt(x) {
    Chart.#pointerX = x;
    for (const chart of Chart.#all) chart.#drawCard();
  }

  #valueOf(point, { counter, per }) {
    const value = point?.rates[counter] / (per ? point?.rates[per] : 1);
    return Number.isFinite(value) ? value * this.#options.scale : null;
  }

  // Returns the point of the history that is nearest to the pointer, if the pointer is in a chart.
  #pointed() {
    if (!this.#plot || Chart.#pointerX === null || Chart.#pointerX < VALUE_AXIS_WIDTH) return undefined;
    const time = this.#plot.scales.x.getValueForPixel(Chart.#pointerX);
    return this.#history.reduce((best, point) => (Math.abs(point.time - time) < Math.abs(best.time - time) ? point : best), this.#history[0]);
  }

  #drawCard() {
    const { title, series, format } = this.#options;
    const pointed = this.#pointed();
    const point = pointed ?? this.#history.at(-1);
    patch(this.element, [
      h('h2', null, title, pointed && h('span.muted', null, clock(pointed.time))),
      h('div.legend', null, series.map((one) =>
        h('span', null, h('i.swatch', { class: one.tone }), h('b', null, format(this.#valueOf(point, one))), one.label))),
      canDraw && h('div.plot', null, this.#canvas,
        pointed && h('i.cursor', { style: { left: `${this.#plot.scales.x.getPixelForValue(pointed.time)}px` } })),
    ]);
  }

  #resize({ width, height }) {
    if (width === 0) { // another page is shown, and a removed canvas gets no pointerleave
      Chart.#pointerX = null;
      return;
    }
    this.#plot ??= new ChartJs(this.#canvas, {
      type: 'line',
      options: {
        animation: false,
        responsive: false,
        maintainAspectRatio: false,
        events: [],
        layout: { autoPadding: false, padding: { right: 6 } },
        plugins: { legend: { display: false }, tooltip: { enabled: false } },
      },
    });
    this.#plot.resize(width, height);
    this.repaint();
  }

  // A canvas knows no CSS variables, so lines and axes take their colours from elements that have them.
  #datasets() {
    return this.#options.series.map((series, index) => {
      const { color } = getComputedStyle(this.element.querySelectorAll('.swatch')[index]);
      const data = this.#history.map((point) => ({ x: point.time, y: this.#valueOf(point, series) }));
      const has = (at) => Number.isFinite(data[at]?.y);
      return {
        data,
        order: -index,
        clip: false,
        fill: 'origin',
        backgroundColor: color.replace('rgb(', 'rgba(').replace(')', ', 0.1)'),
        borderColor: color,
        borderWidth: 1.5,
        borderJoinStyle: 'round',
        pointBackgroundColor: color,
        pointRadius: data.map((_, at) => (has(at - 1) || has(at + 1) ? 0 : 1.5)), // no line shows a value without neighbours
      };
    });
  }

  #axis({ format, ticks, hasGrid }) {
    const { color, borderColor, fontFamily } = getComputedStyle(this.#canvas.parentElement);
    return {
      type: 'linear',
      border: { display: false }, // version 3 calls this grid.drawBorder
      grid: { display: hasGrid, color: borderColor, drawBorder: false, drawTicks: false },
      ticks: { color, font: { family: fontFamily, size: 11 }, padding: 5, autoSkip: false, maxRotation: 0, callback: (value) => format(value) },
      afterBuildTicks: (scale) => Object.assign(scale, { ticks: ticks.map((value) => ({ value })) }),
    };
  }

  // Both axes have fixed sizes, so that the lines do not jump when the labels change.
  #timeAxis() {
    const max = this.#history.at(-1)?.time ?? Date.now();
    const min = Math.min(this.#history[0]?.time ?? max, max - SPAN_MS_MIN);
    const width = this.#plot.width - VALUE_AXIS_WIDTH;
    const fits = (time) => (max - time) / (max - min) * width >= TIME_LABEL_WIDTH / 2;
    const ticks = ticksOf({ min, max }, TIME_STEPS_MS, width / TIME_LABEL_DISTANCE_MIN).filter(fits);
    const afterFit = (scale) => Object.assign(scale, { height: 26, paddingLeft: 0, paddingRight: 0 });
    return { ...this.#axis({ format: clock, ticks, hasGrid: false }), min, max, afterFit };
  }

  #valueAxis(datasets) {
    const { format, steps } = this.#options;
    const peak = Math.max(...datasets.flatMap(({ data }) => data.map(({ y }) => y)));
    const range = { min: 0, max: peak > 0 ? Math.max(peak * 1.15, steps[0]) : 1 };
    const afterFit = (scale) => Object.assign(scale, { width: VALUE_AXIS_WIDTH, paddingTop: 8 });
    return { ...this.#axis({ format, ticks: ticksOf(range, steps, VALUE_PARTS_MAX), hasGrid: true }), ...range, afterFit };
  }
}
