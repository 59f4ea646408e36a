// Small charts of the last minutes: requests, errors and broker latency.

import { $, text } from './dom.js';
import { perSecond, span } from './format.js';
import { show } from './gateway.js';

const MINUTE = 60000;
/** The size of the `viewBox` of each chart. */
const WIDTH = 600;
const HEIGHT = 100;

const CHARTS = [
  { id: 'chart-rate', format: perSecond, fields: ['requests_per_second'] },
  { id: 'chart-errors', format: perSecond, fields: ['unserved'] },
  { id: 'chart-latency', format: span, fields: ['p99_ms', 'p50_ms'] },
];

/** The smallest of 1, 2 and 5 times a power of ten that is not below `value`. */
function ceiling(value) {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return power * [1, 2, 5, 10].find((step) => step * power >= value);
}

/** A line with gaps where an interval has no value. A single point becomes a dot. */
function line(points, field, { now, period, top }) {
  return points
    .map((point, index) => {
      if (point[field] === null) return '';
      const x = WIDTH - ((now - point.time) / period) * WIDTH;
      const y = HEIGHT - (point[field] / top) * HEIGHT;
      const at = `${x.toFixed(1)} ${y.toFixed(1)}`;
      return (points[index - 1]?.[field] ?? null) === null ? `M${at}h0` : `L${at}`;
    })
    .join('');
}

function draw(history) {
  if (!history) return;
  const { now } = history;
  const minutes = [2, 5].find((limit) => now - (history.points[0]?.time ?? now) <= limit * MINUTE) ?? 10;
  const period = minutes * MINUTE;
  const points = history.points
    .filter((point) => now - point.time <= period)
    .map((point) => ({ ...point, unserved: point.errors_per_second + point.denied_per_second }));
  for (const { id, format, fields } of CHARTS) {
    const figure = $(id);
    const peak = Math.max(0, ...points.map((point) => point[fields[0]] ?? 0));
    const top = ceiling(peak);
    const latest = fields.map((field) => format(points.at(-1)?.[field]));
    text(figure.querySelector('.latest'), fields.length > 1 ? `p99 ${latest[0]}, p50 ${latest[1]}` : latest[0]);
    text(figure.querySelector('.axis span'), `${minutes} min ago`);
    text(figure.querySelector('.top'), format(top));
    figure.querySelector('svg').setAttribute('aria-label', `The last ${minutes} minutes; the peak is ${format(peak)}`);
    figure
      .querySelectorAll('path')
      .forEach((path, index) => path.setAttribute('d', line(points, fields[index], { now, period, top })));
    figure.classList.toggle('nonzero', peak > 0);
  }
}

show(['/history'], 1, draw);
