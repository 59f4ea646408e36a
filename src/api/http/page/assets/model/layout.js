// Automatic layout for processes without a diagram: from left to right, with each element in a
// column after its predecessors.

import { inset, separate } from './routes.js';

const GAP = 50;
const LANE = 45;
const SMALL = 36;
/** Width reserved for the label below an event. */
const LABEL_WIDTH = 90;
const LABEL_HEIGHT = 20;
/** The room for a boundary event with its label, along its activity and below it. */
const BOUNDARY = 45;

const isRound = (kind) => kind.endsWith('Event');
const isNode = (kind) =>
  isRound(kind) || kind.endsWith('Gateway') || /(Task|^task|[sS]ubProcess|transaction|callActivity)$/.test(kind);

function size(element) {
  if (isRound(element.kind)) return { width: SMALL, height: SMALL };
  return element.kind.endsWith('Gateway') ? { width: 50, height: 50 } : { width: 100, height: 80 };
}

/** Assigns each element the column after its last predecessor, ignoring backward flows. */
function columns(nodes, follow) {
  const column = new Map(nodes.map((node) => [node.id, 0]));
  const seen = new Set();
  const order = [];
  const visit = (id) => {
    if (seen.has(id)) return;
    seen.add(id);
    for (const next of follow(id)) visit(next);
    order.unshift(id);
  };
  const led = new Set(nodes.flatMap((node) => follow(node.id)));
  for (const node of nodes) if (!led.has(node.id)) visit(node.id);
  for (const node of nodes) visit(node.id);
  const positions = new Map(order.map((id, index) => [id, index]));
  for (const id of order) {
    for (const next of follow(id)) {
      if (positions.get(next) > positions.get(id)) column.set(next, Math.max(column.get(next), column.get(id) + 1));
    }
  }
  return { column, order };
}

/** Lays out the contents of `scope`, starting at 0, 0. */
function draw(elements, scope) {
  const inside = [...elements.values()].filter((element) => element.inside === scope);
  const nodes = inside.filter((element) => isNode(element.kind) && !element.host);
  const boundaries = inside.filter((element) => element.host);
  const flows = inside.filter((element) => element.kind === 'sequenceFlow');
  const start = (id) => elements.get(id)?.host ?? id;
  const known = new Set(nodes.map((node) => node.id));
  const follow = (id) => flows.filter((flow) => start(flow.from) === id && known.has(flow.to)).map((flow) => flow.to);
  const { column, order } = columns(nodes, follow);

  // Each element goes in its predecessor's row, or below if that is taken. Flows that span several
  // columns reserve their row.
  const taken = new Set();
  const row = new Map();
  const lanes = new Map();
  const free = (first, last, wanted) => {
    const spanned = Array.from({ length: last - first + 1 }, (_, index) => first + index);
    while (spanned.some((at) => taken.has(`${at} ${wanted}`))) wanted += 1;
    for (const at of spanned) taken.add(`${at} ${wanted}`);
    return wanted;
  };
  for (const id of order) {
    const from = column.get(id);
    if (!row.has(id)) row.set(id, free(from, from, 0));
    for (const flow of flows.filter((one) => start(one.from) === id && known.has(one.to))) {
      const to = column.get(flow.to);
      const wanted = row.get(id) + (elements.get(flow.from).host ? 1 : 0);
      if (to > from + 1) lanes.set(flow.id, free(from + 1, to - 1, wanted));
      if (to <= from) lanes.set(flow.id, free(to, from, wanted));
      if (!row.has(flow.to)) row.set(flow.to, free(to, to, lanes.has(flow.id) ? row.get(id) : wanted));
    }
  }

  const inner = new Map(nodes.filter((node) => node.holds).map((node) => [node.id, draw(elements, node.id)]));
  const measure = (node) => {
    const held = inner.get(node.id);
    const box = held ? { width: held.width + 2 * LANE, height: held.height + 2 * LANE } : size(node);
    const attached = boundaries.filter((one) => one.host === node.id);
    return { ...box, width: Math.max(box.width, attached.length * BOUNDARY) };
  };
  const sums = (positions, side, gap, minimum) => {
    const largest = [];
    for (const node of nodes) {
      const at = positions.get(node.id);
      largest[at] = Math.max(largest[at] ?? minimum, measure(node)[side]);
    }
    const ends = [0];
    for (let at = 0; at < largest.length; at += 1) ends.push(ends[at] + (largest[at] ?? minimum) + gap);
    return {
      at: (index) => ends[Math.min(index, ends.length - 1)] + Math.max(0, index - ends.length + 1) * 80,
      largest,
      end: ends.at(-1) - gap,
    };
  };
  const across = sums(column, 'width', GAP, LABEL_WIDTH);
  const down = sums(row, 'height', boundaries.length > 0 ? GAP + BOUNDARY : GAP, SMALL);
  const middle = (index) => down.at(index) + (down.largest[index] ?? SMALL) / 2;

  const shapes = [];
  const edges = [];
  const positions = new Map();
  const add = (id, x, y, box) => {
    const shape = { id, x, y, ...box, label: null, open: true, flat: true };
    positions.set(id, shape);
    shapes.push(shape);
  };
  for (const node of nodes) {
    const box = measure(node);
    const x = across.at(column.get(node.id)) + (across.largest[column.get(node.id)] - box.width) / 2;
    const y = middle(row.get(node.id)) - box.height / 2;
    add(node.id, x, y, box);
    const held = inner.get(node.id);
    if (!held) continue;
    for (const shape of held.shapes) shapes.push({ ...shape, x: shape.x + x + LANE, y: shape.y + y + LANE });
    for (const edge of held.edges)
      edges.push({ ...edge, points: edge.points.map(([a, b]) => [a + x + LANE, b + y + LANE]) });
  }
  boundaries.forEach((boundary) => {
    const host = positions.get(boundary.host);
    if (!host) return;
    const before = boundaries.filter((one) => one.host === boundary.host).indexOf(boundary);
    add(boundary.id, host.x + host.width - BOUNDARY * (before + 1), host.y + host.height - SMALL / 2, size(boundary));
  });

  // A flow changes its row where no shape is: between two columns, or below its boundary event.
  const path = (flow) => {
    const [from, to] = [positions.get(flow.from), positions.get(flow.to)];
    const source = start(flow.from);
    const points = [];
    if (source === flow.from) {
      points.push([from.x + from.width, middle(row.get(source))]);
    } else {
      const x = from.x + from.width / 2;
      const [top, next] = [row.get(source), lanes.get(flow.id) ?? row.get(flow.to)];
      const isInTheWay = ({ id }) => column.get(id) === column.get(source) && row.get(id) > top && row.get(id) <= next;
      const dropsStraight = next > top && !nodes.some(isInTheWay);
      points.push([x, from.y + from.height], [x, dropsStraight ? middle(next) : down.at(top + 1) - GAP / 2]);
    }
    const turn = (beforeColumn, toRow) => {
      const [x, y] = [across.at(beforeColumn) - GAP / 2, points.at(-1)[1]];
      if (y !== middle(toRow)) points.push([x, y], [x, middle(toRow)]);
    };
    if (lanes.has(flow.id)) turn(column.get(source) + 1, lanes.get(flow.id));
    turn(column.get(flow.to), row.get(flow.to));
    return [...points, [to.x, middle(row.get(flow.to))]];
  };
  const connected = flows.filter(
    (flow) => positions.has(flow.from) && known.has(start(flow.from)) && known.has(flow.to),
  );
  const paths = connected.map(path);
  separate(paths);
  for (const [index, { id, from, to }] of connected.entries()) {
    const points = paths[index];
    const [first, last] = [points[0], points.at(-1)];
    if (known.has(from)) first[0] -= inset(elements.get(from).kind, positions.get(from), first[1]);
    last[0] += inset(elements.get(to).kind, positions.get(to), last[1]);
    edges.push({ id, label: null, points });
  }

  const width = Math.max(across.end, ...shapes.map((shape) => shape.x + shape.width));
  const height = Math.max(0, ...shapes.map((shape) => shape.y + shape.height), ...paths.flat().map(([, y]) => y));
  return { shapes, edges, width, height };
}

/**
 * @param {Map<string, object>} elements
 * @param {string} processId
 */
export function layout(elements, processId) {
  const drawing = draw(elements, processId);
  for (const edge of drawing.edges) {
    if (edge.points.length < 4) continue;
    // A branch is named in its own row, because halfway there it passes other branches.
    const [x, y] = edge.points[2];
    edge.label = { x: x - LABEL_WIDTH, y: y - LABEL_HEIGHT, width: LABEL_WIDTH, height: LABEL_HEIGHT };
  }
  return { of: processId, ...drawing };
}
