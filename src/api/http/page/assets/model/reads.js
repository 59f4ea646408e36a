// The names of the variables that a model reads, as a hint for whoever starts it. They are found by
// their position in the text of expressions, so a name with spaces appears only in backticks.

import { extension } from './bpmn.js';

const KEYWORDS =
  'and or not in if then else for return some every satisfies between instance of true false null function';
/** Names that the engine provides. */
const PROVIDED =
  'item partial camunda toolCall loopCounter numberOfInstances numberOfActiveInstances numberOfCompletedInstances numberOfTerminatedInstances';
const RESERVED = new Set(`${KEYWORDS} ${PROVIDED}`.split(' '));

const NAME = /`[^`]+`|[\p{L}_][\p{L}\p{N}_]*/gu;
/** Strings and comments. */
const TEXTS = /"(?:\\.|[^"\\])*"|\/\/.*|\/\*[^]*?\*\//g;
/** The parts of an expression whose names are no variables, in the order in which they are removed. */
const OTHER_NAMES = [
  // Functions with a keyword in their name, and types.
  /\b(?:date and time|years and months duration|get or else|(?:day|month|week|index) of[\w ]*)\s*\(|\binstance of \w+/g,
  // Other functions.
  new RegExp(`(?:\\b(?!(?:${KEYWORDS.replaceAll(' ', '|')})\\b)\\w+ *)+\\(`, 'g'),
  // Filters, whose names may be fields of the items.
  /(?<=[\w)\]])\[[^\]]*\]/g,
  // Fields.
  /(?<!\.)\.\s*(?:`[^`]+`|[\p{L}_][\p{L}\p{N}_]*)/gu,
];
/** The names that an expression binds: keys of contexts, named arguments and the variables of loops. */
const BOUND = /([\p{L}\p{N}_]+)\s*:|\b(?:for|some|every)\s+([\p{L}\p{N}_]+)/gu;

/** The variables that a FEEL expression reads. */
export function namesIn(expression) {
  const code = expression.replace(TEXTS, ' ');
  const bound = [...code.matchAll(BOUND)].map(([, key, variable]) => key ?? variable);
  const rest = OTHER_NAMES.reduce((text, pattern) => text.replace(pattern, ' ; '), code);
  return (rest.match(NAME) ?? [])
    .filter((name) => !RESERVED.has(name) && !bound.includes(name))
    .map((name) => name.replaceAll('`', ''));
}

/** The attributes that name a variable which the model sets. */
const SETTERS = ['target', 'resultVariable', 'inputElement', 'outputCollection'];

/** The variables that the expressions of a process read, and that it does not set itself. */
export function variablesRead({ elements }, processId) {
  const parts = [...elements.get(processId).xml.querySelectorAll('*')];
  const messages = parts.map((one) => extension(elements.get(one.getAttribute('messageRef'))?.xml, 'subscription'));
  // Output mappings and the settings of connectors read the result of their element.
  const texts = [...parts, ...messages]
    .filter((one) => one && !['output', 'header', 'property'].includes(one.localName))
    .flatMap((one) => [...[...one.attributes].map(({ value }) => value), one.children.length ? '' : one.textContent]);
  const set = parts.flatMap((one) =>
    SETTERS.map((name) => one.getAttribute(name)?.split('.')[0]).filter(
      // An input mapping may copy a variable under its own name.
      (name) => name && !(one.localName === 'input' && namesIn(one.getAttribute('source') ?? '').includes(name)),
    ),
  );
  const read = texts.filter((text) => text.trim().startsWith('=')).flatMap(namesIn);
  return [...new Set(read)].filter((name) => !set.includes(name));
}
