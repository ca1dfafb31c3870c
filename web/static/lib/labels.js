// Names for the ids of principals, subscriptions and tenants. Such names need not be unique.
import { v1List } from './api.js';
import { scopeName } from './format.js';
import { permissions } from './permissions.js';
import { session } from './session.js';

/** @typedef {{id: string, name?: string}} Named */

/**
 * Returns a function that names an id. Items that share a name also get the start of their id. An unknown id stays as it is.
 * @param {Named[]} items @returns {(id: string) => string}
 */
export function labels(items) {
  const names = new Map(items.flatMap(({ id, name }) => (name ? [[id, name]] : [])));
  const namesakes = Map.groupBy(names.values(), (name) => name.toLowerCase());
  return (id) => {
    const name = names.get(id);
    if (!name) return id;
    return namesakes.get(name.toLowerCase())?.length === 1 ? name : `${name} (${id.slice(0, 8)})`;
  };
}

/** Lists what the user may read at the scope /, and otherwise nothing. @param {'principals' | 'subscriptions' | 'tenants'} kind */
export async function directory(kind) {
  /** @type {Named[]} */
  const items = (await permissions(''))(`Loggia.Identity/${kind}/read`) ? await v1List(`/acl/${kind}`) : [];
  return items;
}

/** @returns {Named[]} */
export const ownSubscriptions = () => session.subscriptions.map(({ subscriptionId, displayName }) => ({ id: subscriptionId, name: displayName }));

/** @param {string} id */
export const subscriptionLabel = (id) => labels(ownSubscriptions())(id);

/** Shortens an ARM id, and names its subscription unless the user has no other. @param {string} id */
export function scopeLabel(id) {
  const [, subscription, rest] = /^\/subscriptions\/([^/]+)(.*)$/is.exec(id) ?? [];
  if (!subscription) return scopeName(id);
  if (!rest) return `Subscription ${subscriptionLabel(subscription)}`;
  const onlyOne = session.subscriptions.length === 1 && session.subscriptions[0].subscriptionId === subscription;
  return onlyOne ? scopeName(id) : `${scopeName(id)} in ${subscriptionLabel(subscription)}`;
}
