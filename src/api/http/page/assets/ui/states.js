// Labels for the states of instances and elements.

import { state } from '../dom.js';

const STATES = {
  ACTIVE: ['going', 'running'],
  COMPLETED: ['good', 'completed'],
  TERMINATED: ['idle', 'canceled'],
  SUSPENDED: ['warn', 'suspended'],
};

/** The tone and label for a state. An incident takes precedence. */
export function stateTone({ state: name, hasIncident }) {
  return hasIncident ? ['bad', 'incident'] : (STATES[name] ?? ['idle', String(name).toLowerCase()]);
}

export const stateCell = (one) => state(...stateTone(one));
