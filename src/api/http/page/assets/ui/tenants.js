// Names tenants other than the default one, because their processes can have the same names.

import { tenantOf } from '../client/api.js';
import { count } from '../format.js';
import { note } from './dialog.js';

/**
 * A name, with the tenant of its item.
 * @param {string} name
 * @param {{ tenantId: string }} item
 */
export const withTenant = (name, item) => (tenantOf(item).tenantId ? `${name} (tenant ${item.tenantId})` : name);

/**
 * For a dialog, a remark with the number of items of each tenant, or no remark.
 * @param {{ tenantId: string }[]} items
 */
export function tenantNotes(items) {
  if (!items.some((one) => tenantOf(one).tenantId)) return [];
  const tenants = [...Map.groupBy(items, (one) => one.tenantId)];
  return [note(`${tenants.map(([id, own]) => `${count(own.length)} of tenant ${id}`).join(', ')}.`)];
}
