// The badges that count the instances at an element. They are drawn above everything else, and
// placed so that they do not cover each other.

import { svg } from './shapes.js';

const SHORT = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });
const HEIGHT = 18;
const GAP = 2;

/** The states that are counted per element, each with its symbol. */
export const STATES = [
  ['incidents', '!'],
  ['active', '▶'],
  ['completed', '✓'],
  ['canceled', '×'],
];

const overlap = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;

/** The badges of one element, side by side. */
function row(id, counts) {
  const group = svg('g', { class: 'badges', 'data-for': id });
  let left = 0;
  for (const [state, sign] of STATES.filter(([name]) => counts[name])) {
    const label = `${sign} ${SHORT.format(counts[state])}`;
    const width = 8 + label.length * 7;
    group.append(
      svg(
        'g',
        { class: `badge ${state}`, 'data-state': state, transform: `translate(${left} 0)` },
        svg('rect', { width, height: HEIGHT, rx: HEIGHT / 2 }),
        svg('text', { x: width / 2, y: 13 }, label),
      ),
    );
    left += width + GAP;
  }
  return { group, width: left };
}

/** The first corner of a shape that is free. If none is, the nearest free place above or below one. */
function place(shape, width, height, { area, taken, obstacles }) {
  // A small shape keeps its icon visible.
  const isSmall = shape.width < 2 * width;
  const inset = isSmall ? shape.width * 0.3 : width - 8;
  const xs = [shape.x + shape.width - inset, shape.x + inset - width];
  const ys = [shape.y - height * (isSmall ? 0.75 : 0.6), shape.y + shape.height - height * (isSmall ? 0.25 : 0.4)];
  const avoids = (others) => (box) => !others.some((other) => other !== shape && overlap(box, other));
  const isInside = ({ y }) => y >= area.y && y + height <= area.y + area.height;
  for (let shift = 0; ; shift += height / 2) {
    const tops = [ys[0] - shift, ys[1] + shift];
    const corners = tops.flatMap((y) =>
      xs.map((x) => ({ x: Math.max(area.x, Math.min(x, area.x + area.width - width)), y, width, height })),
    );
    const free = corners.filter(avoids(taken)).filter((box) => isInside(box) || shift > area.height);
    if (free.length > 0) return free.find(avoids(obstacles)) ?? free[0];
  }
}

/**
 * Draws the badges of `marked`, a list of `{ shape, counts }`, enlarged by `scale` and within `area`.
 * They never cover `reserved` boxes, and cover `obstacles` only if they must.
 */
export function drawBadges(marked, scale, { area, reserved, obstacles }) {
  const taken = [...reserved];
  const urgency = ({ counts }) => STATES.findIndex(([state]) => counts[state]);
  return marked
    .filter((one) => urgency(one) >= 0)
    .sort((a, b) => urgency(a) - urgency(b))
    .map(({ shape, counts }) => {
      const { group, width } = row(shape.id, counts);
      const box = place(shape, width * scale, (HEIGHT + GAP) * scale, { area, taken, obstacles });
      taken.push(box);
      group.setAttribute('transform', `translate(${box.x} ${box.y}) scale(${scale})`);
      return group;
    });
}
