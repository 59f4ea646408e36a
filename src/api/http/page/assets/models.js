// The cache of process models. They are immutable, so each is fetched once.

import { getXml } from './api.js';
import { readModel } from './bpmn.js';

const models = new Map();

export async function modelOf({ processDefinitionKey: key, processDefinitionId: id }, signal) {
  if (!models.has(key)) models.set(key, readModel(await getXml(`process-definitions/${key}/xml`, signal), id));
  return models.get(key);
}
