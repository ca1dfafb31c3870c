import { param, queryString } from './route.js';

const TIMEOUT_MS = 30_000;
export const ARM_VERSION = '2024-03-03';

export class ApiError extends Error {
  /** @param {number} status 0 if there was no response @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/**
 * @typedef {object} RequestOptions
 * @property {string} [method]
 * @property {Params} [params]
 * @property {Record<string, string>} [headers]
 * @property {unknown} [body]
 * @property {boolean} [harmless] whether the request changes nothing
 */

/** @param {string} path below /ui @param {RequestOptions} [options] */
export async function send(path, { method = 'GET', params = {}, headers, body, harmless = method === 'GET' } = {}) {
  const response = await fetch(`/ui${path}${queryString(params)}`, {
    method, headers: { 'Loggia-Console': '1', 'Content-Type': 'application/json', ...headers },
    body: JSON.stringify(body), cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch(() => {
    throw new ApiError(0, `The node does not respond.${harmless ? '' : ' The request may have taken effect.'}`);
  });
  if (response.ok) return response;
  throw failure(response.status, await response.json().catch(() => null));
}

/** @param {number} status @param {{error?: {message?: string}} | null} body */
export const failure = (status, body) => new ApiError(status, body?.error?.message ?? `The request failed with HTTP status ${status}.`);

/** @template T @param {string} path @param {RequestOptions} [options] @returns {Promise<T>} */
export async function request(path, options) {
  const response = await send(path, options);
  return JSON.parse((await response.text()) || 'null');
}

/** @template T @param {string} path @param {RequestOptions} [options] @returns {Promise<T>} */
export function v1(path, options) {
  return request(`/api/v1${path}`, { ...options, params: { subscription: param('subscription'), ...options?.params } });
}

/** @template T @param {string} path @param {Params} [params] @returns {Promise<T[]>} */
export async function v1List(path, params) {
  /** @type {List<T>} */
  const { value } = await v1(path, { params });
  return value ?? [];
}

/** @template T @param {string} id @param {RequestOptions} [options] @returns {Promise<T>} */
export function arm(id, options) {
  const path = id.split('/').map(encodeURIComponent).join('/');
  return request(`/api${path}`, { ...options, params: { 'api-version': ARM_VERSION, ...options?.params } });
}

/**
 * Reads all pages of an ARM list. It fails if a page has the link or the rows of an earlier one.
 * @template T @param {string} id @param {Params} [params] @returns {Promise<T[]>}
 */
export async function armList(id, params) {
  /** @type {T[]} */
  const all = [];
  const seen = new Set();
  for (let query = params; ;) {
    /** @type {List<T>} */
    const { value, nextLink } = await arm(id, { params: query });
    const rows = JSON.stringify(value);
    if (seen.has(nextLink) || (value.length > 0 && seen.has(rows))) {
      throw new ApiError(502, 'The node has repeated a page of a list, so the list may be incomplete. Try again.');
    }
    all.push(...value);
    if (!nextLink) return all;
    seen.add(nextLink).add(rows);
    query = Object.fromEntries(new URL(nextLink).searchParams);
  }
}

/** Reads one of the console's own lists. @template T @param {string} name @param {Params} [params] @returns {Promise<T>} */
export function list(name, params) {
  return request(`/data/${name}`, {
    params: { subscription: param('subscription'), q: param('q'), page: param('page'), ...params },
  });
}

/** @returns {Promise<string[]>} */
export async function regionNames() {
  if (!param('subscription')) return [];
  /** @type {{name: string}[]} */
  const regions = await armList(`/subscriptions/${param('subscription')}/locations`);
  return regions.map((region) => region.name);
}
