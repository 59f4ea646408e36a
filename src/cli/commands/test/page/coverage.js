// The coverage report: a summary, then each process's diagram and each decision's table.

import { literal, row, table } from './ui/blocks.js';
import { readModel } from './model/bpmn.js';
import { draw } from './diagram/diagram.js';
import { $, button, make } from './dom.js';

const { percent, models } = JSON.parse($('data').textContent);

const children = (xml, name) => [...xml.children].filter((one) => one.localName === name);
const textOf = (xml) => children(xml, 'text')[0]?.textContent.trim() ?? '';
const share = (part) => (part ? `${part.covered.length} of ${part.covered.length + part.missed.length}` : '–');
const rate = (value) => make('span', { class: value === 100 ? 'good' : 'warn' }, `${value.toFixed(1)}%`);

function summary() {
  const rows = models.map(({ coverage }, index) => {
    const link = make('a', { href: `#model-${index}` }, coverage.id);
    const shares = [coverage.elements, coverage.flows, coverage.rules].map(share);
    return row(null, link, rate(coverage.percent), ...shares, coverage.file);
  });
  return table('Processes and decision tables', ['Model', 'Covered', 'Elements', 'Flows', 'Rules', 'File'], rows);
}

function showProcess(section, xml, { id, elements, flows }, counts) {
  const model = readModel(xml, id);
  const container = make('div', { class: 'diagram' });
  section.append(container);
  const diagram = draw(container, model, () => {});
  const states = Object.entries(counts ?? {}).map(([elementId, count]) => ({ elementId, ...count }));
  diagram.mark(states, flows?.covered);
  const nameOf = (part) => model.elements.get(part)?.name || part;
  const flowName = (flow) => `${nameOf(model.elements.get(flow).from)} → ${nameOf(model.elements.get(flow).to)}`;
  for (const [title, missed, label] of [
    ['Elements not reached', elements?.missed, nameOf],
    ['Flows not taken', flows?.missed, flowName],
  ]) {
    const buttons = (missed ?? []).map((part) => button(label(part), () => diagram.select(part)));
    if (buttons.length > 0) section.append(make('p', { class: 'missed' }, make('strong', {}, title), ...buttons));
  }
}

function showDecision(section, xml, { id, rules }) {
  const decision = children(xml.documentElement, 'decision').find((one) => one.getAttribute('id') === id);
  const [grid] = children(decision, 'decisionTable');
  const inputs = children(grid, 'input').map(
    (one) => one.getAttribute('label') || textOf(children(one, 'inputExpression')[0]),
  );
  const outputs = children(grid, 'output').map((one) => one.getAttribute('label') || one.getAttribute('name') || '');
  const head = ['Rule', ...inputs.map((name) => `When ${name}`), ...outputs.map((name) => `Then ${name}`), 'Covered'];
  const rows = children(grid, 'rule').map((rule, index) => {
    const isCovered = rules.covered.includes(index + 1);
    const entries = [...children(rule, 'inputEntry'), ...children(rule, 'outputEntry')];
    const cells = entries.map((entry) => literal(textOf(entry) || '-'));
    return row(isCovered ? null : 'unmatched', String(index + 1), ...cells, isCovered ? 'yes' : 'never matched');
  });
  section.append(table(`${share(rules)} rules matched`, head, rows));
}

const report = $('report');
report.append(make('h1', {}, 'Process coverage: ', percent === null ? 'there are no models' : rate(percent)));
report.append(make('section', {}, summary()));
models.forEach(({ coverage, xml, counts }, index) => {
  const title = make('h2', {}, `${coverage.id}: `, rate(coverage.percent));
  const section = make('section', { id: `model-${index}` }, title, make('p', { class: 'muted' }, coverage.file));
  // A diagram measures its container, which must be in the document.
  report.append(section);
  const show = coverage.rules ? showDecision : showProcess;
  show(section, new DOMParser().parseFromString(xml, 'application/xml'), coverage, counts);
});
