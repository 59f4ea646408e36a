// Lays out seeded random processes, and reports flows that share a line or cross a shape.

const KINDS = ['serviceTask', 'serviceTask', 'exclusiveGateway', 'intermediateCatchEvent', 'subProcess'];

/** A process with branches, loops, boundary events and one level of sub-processes. */
function randomProcess(seed) {
  const below = (limit) => {
    seed = (seed * 48271) % 2147483647;
    return seed % limit;
  };
  const pick = (list) => list[below(list.length)];
  const elements = new Map();
  const fill = (inside, kinds) => {
    const add = (element) => {
      const id = `${element.kind}-${elements.size}`;
      elements.set(id, { id, inside, ...element });
      return id;
    };
    const nodes = [];
    const boundaries = [];
    for (let left = 2 + below(8); left > 0; left -= 1) {
      const kind = pick(kinds);
      const id = add({ kind, holds: kind === 'subProcess' });
      if (nodes.length > 0) add({ kind: 'sequenceFlow', from: pick([...nodes, ...boundaries]), to: id });
      nodes.push(id);
      if (kind === 'subProcess') fill(id, KINDS.slice(0, -1));
      if (kind === 'subProcess' || kind === 'serviceTask') {
        while (below(2) === 0) boundaries.push(add({ kind: 'boundaryEvent', host: id }));
      }
    }
    for (let left = below(8); left > 0; left -= 1) {
      add({ kind: 'sequenceFlow', from: pick([...nodes, ...boundaries]), to: pick(nodes) });
    }
  };
  fill('process', KINDS);
  return elements;
}

const boxOf = ([x1, y1], [x2, y2]) => ({
  x: Math.min(x1, x2),
  y: Math.min(y1, y2),
  width: Math.abs(x1 - x2),
  height: Math.abs(y1 - y2),
});

/** The width and height that two boxes have in common. One is negative if they are apart. */
const common = (a, b) => [
  Math.min(a.x + a.width, b.x + b.width) - Math.max(a.x, b.x),
  Math.min(a.y + a.height, b.y + b.height) - Math.max(a.y, b.y),
];
const touches = (a, b) => Math.min(...common(a, b)) >= 0;
const overlaps = (a, b) => touches(a, b) && Math.max(...common(a, b)) > 0;

function* faultsOf(elements, { shapes, edges }) {
  const lines = [];
  for (const flow of elements.values()) {
    if (flow.kind !== 'sequenceFlow') continue;
    const { points } = edges.find((edge) => edge.id === flow.id);
    const reaches = (id, point) => shapes.some((shape) => shape.id === id && touches(shape, boxOf(point, point)));
    if (!reaches(flow.from, points[0]) || !reaches(flow.to, points.at(-1))) yield `${flow.id} has a loose end`;
    for (let at = 1; at < points.length; at += 1) {
      const line = { id: flow.id, ...boxOf(points[at - 1], points[at]) };
      const own = [flow.inside];
      if (at === 1) own.push(flow.from);
      if (at === points.length - 1) own.push(flow.to);
      for (const other of [...shapes, ...lines]) {
        if (!own.includes(other.id) && overlaps(line, other)) yield `${flow.id} runs over ${other.id}`;
      }
      lines.push(line);
    }
  }
}

window.layoutFaults = (layout, seeds) => {
  const faults = [];
  for (let seed = 1; seed <= seeds; seed += 1) {
    const elements = randomProcess(seed);
    for (const fault of faultsOf(elements, layout(elements, 'process'))) faults.push(`seed ${seed}: ${fault}`);
  }
  return faults;
};
