// The templates of Camunda Forms: `=expression`, or text with `{{inserts}}`, `{{#if}}` and `{{#loop}}`.

import { evaluate, isExpression } from '../client/feel.js';

/** A block's opening or closing tag with the line break after it, or an insert. */
const TAG = /{{#(if|loop) (.*?)}}\n?|{{\/(if|loop)}}(\n?)|{{=?(.*?)}}/gs;
const FAILED = ' {{⚠}} ';

export const isTemplate = (value) => isExpression(value) || (typeof value === 'string' && /{{.*?}}/.test(value));

/** Parses a template into strings, `{ source }` inserts and `{ block, source, parts }` blocks. */
function parse(template) {
  if (isExpression(template)) return [{ source: template.slice(1) }];
  const open = [{ parts: [] }];
  let end = 0;
  for (const match of template.matchAll(TAG)) {
    const [whole, block, condition, closed, lineBreak, insert] = match;
    const { parts } = open.at(-1);
    parts.push(template.slice(end, match.index));
    end = match.index + whole.length;
    if (block) {
      open.push({ block, source: condition, parts: [] });
      parts.push(open.at(-1));
    } else if (!closed) parts.push({ source: insert });
    else if (closed === open.at(-1).block) open.pop().lineBreak = lineBreak;
    else parts.push(whole);
  }
  open.at(-1).parts.push(template.slice(end));
  return open[0].parts;
}

/** Inside a loop, only the item's own fields are visible. The rest is reached through `parent`. */
function inLoop(item, parent) {
  const fields = typeof item === 'object' ? item : {};
  return { this: item, parent, ...fields, _this_: item, _parent_: parent };
}

async function expand(parts, context, options) {
  const texts = await Promise.all(
    parts.map(async (part) => {
      if (typeof part === 'string') return part;
      if (part.source.trim() === '') return '';
      const { value, error } = await evaluate(part.block ? part.source : `string(${part.source}\n)`, context);
      if (error) {
        options.report(part.source, error);
        return FAILED;
      }
      // Camunda Forms marks a missing value in HTML, but not in text.
      if (!part.block && value === null) return options.escape ? FAILED : '';
      if (!part.block) return (options.escape ?? String)(value);
      if (part.block === 'if' && !value) return '';
      const contexts = part.block === 'if' ? [context] : [value ?? []].flat().map((item) => inLoop(item, context));
      const text = (await Promise.all(contexts.map((one) => expand(part.parts, one, options)))).join('');
      return text.endsWith('\n') ? text : text + (part.lineBreak ?? '');
    }),
  );
  return texts.join('');
}

/** Fills a template. `escape` is applied to inserted values, and `report` receives invalid expressions. */
export const fill = (template, context, { report, escape }) => expand(parse(template), context, { report, escape });
