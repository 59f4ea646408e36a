// The data of a form, and what follows from it. `resolve` turns a schema and data into a tree of
// nodes: one for each visible occurrence of a component, with all of its expressions evaluated.

import { FeelUnavailable, evaluate, isExpression, test } from '../client/feel.js';
import {
  among,
  at,
  fixedOptions,
  hasOptions,
  initialValue,
  isField,
  isObject,
  put,
  remove,
  same,
  toOptions,
} from './form-values.js';
import { escapeHtml } from './markup.js';
import { fill, isTemplate } from './template.js';

/** Computed fields may read each other. This ends the computation of those that form a cycle. */
const PASSES_MAX = 20;
/** The most items that a list starts with if there is no variable for it. */
const REPETITIONS_MAX = 100;
const TEMPLATES = [
  'label',
  'dateLabel',
  'timeLabel',
  'description',
  'text',
  'content',
  'source',
  'alt',
  'url',
  'accept',
  'prefixAdorner',
  'suffixAdorner',
];
const LIMITS = ['min', 'max', 'minLength', 'maxLength'];

const componentsOf = (part) => (Array.isArray(part.components) ? part.components.filter(isObject) : []);
export const isList = (part) => part.type === 'dynamiclist' && part.isRepeating !== false;

function pathOf(part, outer) {
  const name = isField(part)
    ? part.key
    : ['group', 'dynamiclist'].includes(part.type) && (part.path || (isList(part) && part.id));
  return name ? [...outer, ...String(name).split('.')] : outer;
}

/** Gives the fields of a container their initial values in `data`. `outer` is the container's path. */
export function initialize(container, outer, data) {
  for (const part of componentsOf(container)) {
    const path = pathOf(part, outer);
    const value = at(data, path);
    if (isField(part)) put(data, path, initialValue(part, value, data));
    else if (!isList(part)) initialize(part, path, data);
    else {
      const items = Array.isArray(value)
        ? value
        : Array.from({ length: Math.min(part.defaultRepetitions ?? 1, REPETITIONS_MAX) });
      put(
        data,
        path,
        items.map((item) => (isObject(item) ? item : {})),
      );
      for (const index of items.keys()) initialize(part, [...path, index], data);
    }
  }
  return data;
}

/** What an expression sees. Variables take precedence over `this`, `parent` and `i`. */
const contextOf = ({ variables, item, parent, i }) => ({
  this: item,
  parent,
  i,
  ...variables,
  _this_: item,
  _parent_: parent,
  _i_: i,
});

const rootScope = (variables) => ({ variables, item: variables, parent: null, i: [] });

const itemScope = (scope, item, index) => ({
  variables: scope.variables,
  item,
  parent: contextOf({ ...scope, variables: scope.item }),
  i: [...scope.i, index + 1],
});

/** The evaluation of a component's properties in a scope. Invalid expressions are added to `problems`. */
function evaluator(scope, problems) {
  const context = contextOf(scope);
  const report = (source, error) => problems.set(source.trim(), error);
  const run = (how) => async (property) => {
    if (!isExpression(property)) return property;
    const { value, error } = await how(property.slice(1), context);
    if (error) report(property.slice(1), error);
    return value;
  };
  const text = async (property, escape) => {
    if (!isTemplate(property)) return property;
    // A text that cannot be filled is still readable, and does not affect the data.
    return fill(property, context, { report, escape }).catch((error) => {
      if (!(error instanceof FeelUnavailable)) throw error;
      problems.unavailable = error;
      return property;
    });
  };
  return { value: run(evaluate), holds: run(test), text };
}

const isHidden = async (part, { holds }) => isExpression(part.conditional?.hide) && holds(part.conditional.hide);

/** The paths of the values of hidden components. */
async function hiddenPaths(container, outer, scope, run, isInHidden = false) {
  const feel = evaluator(scope, run.problems);
  const found = await Promise.all(
    componentsOf(container).map(async (part) => {
      const path = pathOf(part, outer);
      const hidden = isInHidden || (await isHidden(part, feel));
      if (isField(part) || (isList(part) && hidden)) return hidden ? [path] : [];
      if (!isList(part)) return hiddenPaths(part, path, scope, run, hidden);
      const items = at(run.data, path).map((item, index) =>
        hiddenPaths(part, [...path, index], itemScope(scope, item, index), run),
      );
      return (await Promise.all(items)).flat();
    }),
  );
  return found.flat();
}

const allOf = async (names, evaluated) =>
  Object.fromEntries(await Promise.all(names.map(async (name) => [name, await evaluated(name)])));

/** Adds a field's value, rules and options to its node. A value that must change is added to `run.changes`. */
async function resolveField(node, feel, run) {
  const { part, path } = node;
  node.value = at(run.data, path);
  node.rules = { ...part.validate, ...(await allOf(LIMITS, (name) => feel.value(part.validate?.[name]))) };
  let wanted = node.value;
  if (hasOptions(part)) {
    const isComputed = part.valuesExpression && !part.valuesKey && !part.values;
    node.options = isComputed ? toOptions(await feel.value(part.valuesExpression)) : fixedOptions(part, run.initial);
    if (!node.isLocked) wanted = among(node.options, part, node.value);
  }
  if (part.type === 'expression' && (part.computeOn !== 'presubmit' || run.isSubmitting))
    wanted = (await feel.value(part.expression)) ?? null;
  if (!same(wanted, node.value)) run.changes.push([path, wanted]);
}

/** Resolves the visible components of a container, or of one item of a list. */
async function resolveChildren(outer, scope, run) {
  const feel = evaluator(scope, run.problems);
  const nodes = await Promise.all(
    componentsOf(outer.part).map(async (part, position) => {
      if (await isHidden(part, feel)) return null;
      const properties = { ...part, ...part.appearance };
      const [texts, values, isReadonly] = await Promise.all([
        allOf(TEMPLATES, (name) => feel.text(properties[name], name === 'content' ? escapeHtml : undefined)),
        allOf(['dataSource', 'columnsExpression', 'multiple'], (name) => feel.value(part[name])),
        feel.holds(part.readonly),
      ]);
      const isLocked = Boolean(outer.isLocked || part.disabled || isReadonly);
      /** @type {Record<string, any>} */
      const node = {
        ...texts,
        ...values,
        part,
        id: `${outer.id}-${position}`,
        path: pathOf(part, outer.path),
        indexes: outer.indexes,
        isLocked,
      };
      if (isField(part)) await resolveField(node, feel, run);
      else if (!isList(part)) node.children = await resolveChildren(node, scope, run);
      else {
        node.children = await Promise.all(
          at(run.data, node.path).map(async (item, index) => {
            const inner = {
              part,
              id: `${node.id}-${index}`,
              path: [...node.path, index],
              indexes: [...node.indexes, index],
              isLocked,
            };
            return { ...inner, children: await resolveChildren(inner, itemScope(scope, item, index), run) };
          }),
        );
      }
      return node;
    }),
  );
  return nodes.filter(Boolean);
}

/**
 * Evaluates a form. Returns its `root` node, a copy of `data` with computed fields updated and
 * obsolete selections dropped, and the `problems` with its expressions.
 */
export async function resolve(schema, id, { initial, data, isSubmitting }) {
  const run = { initial, data: structuredClone(data), isSubmitting };
  for (let pass = 1; ; pass += 1) {
    Object.assign(run, { changes: [], problems: new Map() });
    // Expressions do not see what the user entered into a field that is now hidden.
    const visible = structuredClone(run.data);
    for (const path of await hiddenPaths(schema, [], rootScope(run.data), run)) remove(visible, path);
    const root = { part: schema, id, path: [], indexes: [] };
    root.children = await resolveChildren(root, rootScope({ ...initial, ...visible }), run);
    if (run.changes.length === 0 || pass === PASSES_MAX) return { root, data: run.data, problems: run.problems };
    for (const [path, value] of run.changes) put(run.data, path, structuredClone(value));
  }
}

/** The nodes whose values are validated and submitted: visible fields that are not disabled. */
export function submitted(node) {
  if (node.children) return node.children.flatMap(submitted);
  return node.part.disabled ? [] : [node];
}
