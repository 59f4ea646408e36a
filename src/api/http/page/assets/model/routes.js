// The lines of an automatic layout. Each flow gets lines that no other flow uses.

/** @typedef {{x: number, y: number, width: number, height: number}} Box */

/** How far a line may move to avoid others. It must still reach the smallest shape. */
const PLAY = 16;

/**
 * The distances by which a line may move, from coarse to fine.
 * @param {number} side 1 or -1, for the side that is tried first
 * @returns {Generator<number>}
 */
function* shifts(side) {
  yield 0;
  for (let step = PLAY / 2; ; step /= 2) {
    for (let shift = step; shift <= PLAY; shift += step) yield side * shift;
    for (let shift = step; shift <= PLAY; shift += step) yield -side * shift;
  }
}

/**
 * Reserves a free position near `wanted` for a line between `start` and `end`.
 * @param {Map<number, number[][]>} parallels the stretches in use at each position
 * @param {{wanted: number, start: number, end: number, side: number}} line
 * @returns {number}
 */
function reserve(parallels, { wanted, start, end, side }) {
  // The lines at its ends may move too.
  const [low, high] = [Math.min(start, end) - PLAY, Math.max(start, end) + PLAY];
  for (const shift of shifts(side)) {
    const used = parallels.get(wanted + shift) ?? [];
    if (used.some(([from, to]) => from < high && low < to)) continue;
    parallels.set(wanted + shift, [...used, [low, high]]);
    return wanted + shift;
  }
}

/**
 * Moves horizontal and vertical lines apart, in place. The flattest paths keep their position.
 * @param {number[][][]} paths the corners of each flow
 */
export function separate(paths) {
  const [rows, columns] = [new Map(), new Map()];
  const height = (points) => Math.max(...points.map(([, y]) => y)) - Math.min(...points.map(([, y]) => y));
  for (const points of paths.toSorted((a, b) => height(a) - height(b))) {
    const planned = structuredClone(points);
    for (let at = 1; at < points.length; at += 1) {
      const [before, from, to, after] = [at - 2, at - 1, at, at + 1].map((index) => planned[index]);
      const [across, along] = from[0] === to[0] ? [0, 1] : [1, 0];
      // A line that follows a moved one turns earlier, so that the branches of a split do not cross.
      const followsMovedLine = points[at - 1][along] !== from[along];
      const towards = followsMovedLine ? before : (after ?? before ?? to);
      const side = towards[across] < from[across] ? -1 : 1;
      const line = { wanted: from[across], start: from[along], end: to[along], side };
      const position = reserve(across === 0 ? columns : rows, line);
      points[at - 1][across] = position;
      points[at][across] = position;
    }
  }
}

/**
 * How far the outline of a shape is from the left or right side of its box, at the height `y`.
 * @param {string} kind
 * @param {Box} box
 * @param {number} y
 * @returns {number}
 */
export function inset(kind, box, y) {
  const radius = box.height / 2;
  const offset = Math.abs(y - box.y - radius);
  if (kind.endsWith('Gateway')) return offset;
  if (kind.endsWith('Event')) return radius - Math.sqrt(radius ** 2 - offset ** 2);
  return 0;
}
