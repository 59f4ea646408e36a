// The variables of which a task has its own copy. Correcting the original does not reach its worker.

import { ancestors, child, extension } from './bpmn.js';
import { namesIn } from './reads.js';

function copiesIn({ xml }) {
  const inputs = [...(extension(xml, 'ioMapping')?.children ?? [])].filter((one) => {
    const source = one.getAttribute('source') ?? '';
    return one.localName === 'input' && source.startsWith('=') && namesIn(source).length > 0;
  });
  const loop = extension(child(xml, 'multiInstanceLoopCharacteristics'), 'loopCharacteristics');
  return [...inputs.map((one) => one.getAttribute('target')), loop?.getAttribute('inputElement')];
}

/** The names that input mappings and loops have filled from other variables, in an element and around it. */
export function copiesAt({ elements }, id) {
  const scopes = [id, ...ancestors(elements, id)].filter((scope) => elements.has(scope));
  return scopes.flatMap((scope) => copiesIn(elements.get(scope))).filter(Boolean);
}
