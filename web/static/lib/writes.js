// A write is a value, so that a dialog can have the server try it and then send that same request.
import { ApiError, ARM_VERSION, failure, request, v1 } from './api.js';
import { param, queryString } from './route.js';

/**
 * @typedef {object} Write
 * @property {string} method
 * @property {string} path of the public API, with its query
 * @property {string} [ifMatch]
 * @property {string} [ifNoneMatch]
 * @property {unknown} [body]
 *
 * @typedef {{params?: Params, body?: unknown, etag?: string, onlyNew?: boolean}} WriteOptions
 * @typedef {{status: number, message: string, request?: number}} Refusal
 * @typedef {{effects?: string[], warnings?: string[], refusal?: Refusal, refusals?: Refusal[]}} DryRun
 */

/** @param {string} method @param {string} path @param {WriteOptions} options @returns {Write} */
function build(method, path, { params = {}, body, etag, onlyNew }) {
  // The browser would resolve such a segment, and so send the request to another resource.
  if (/\/\.\.?(\/|$)/.test(path)) throw new Error('A name cannot be “.” or “..”.');
  return { method, path: path + queryString(params), ifMatch: etag && `"${etag}"`, ifNoneMatch: onlyNew ? '*' : undefined, body };
}

/** A write in the selected subscription. @param {string} method @param {string} path below /v1 @param {WriteOptions} [options] */
export function write(method, path, options) {
  return build(method, `/v1${path}`, { ...options, params: { subscription: param('subscription'), ...options?.params } });
}

/** @param {string} method @param {string} id an ARM id @param {string} child a name below it @param {WriteOptions} [options] */
export function armWrite(method, id, child, options) {
  const path = [...id.split('/'), child].map(encodeURIComponent).join('/');
  return build(method, path, { ...options, params: { 'api-version': ARM_VERSION } });
}

/** Several writes must be deletions, which the server tries together. @param {Write[]} writes @returns {Promise<DryRun>} */
export const dryRun = ([first, ...more]) =>
  v1('/dry-runs', { method: 'POST', body: { ...first, more: more.length ? more : undefined }, harmless: true });

/** @template T @param {Write} planned @returns {Promise<T>} */
export function perform({ method, path, ifMatch, ifNoneMatch, body }) {
  const headers = { ...(ifMatch && { 'If-Match': ifMatch }), ...(ifNoneMatch && { 'If-None-Match': ifNoneMatch }) };
  return request(`/api${path}`, { method, headers, body });
}

/**
 * Sends a write with a file as its body, without reading the file into memory. Unlike fetch, XMLHttpRequest reports progress.
 * @param {Write} planned @param {File} file @param {(sent: number) => void} onProgress @param {AbortSignal} signal
 * @returns {Promise<unknown>}
 */
export function upload({ method, path }, file, onProgress, signal) {
  return new Promise((resolve, reject) => {
    const xhr = new XMLHttpRequest();
    xhr.open(method, `/ui/api${path}`);
    xhr.setRequestHeader('Loggia-Console', '1');
    xhr.setRequestHeader('Content-Type', 'application/octet-stream');
    xhr.responseType = 'json';
    xhr.upload.onprogress = (event) => onProgress(event.loaded);
    xhr.onload = () => (xhr.status === 200 ? resolve(xhr.response) : reject(failure(xhr.status, xhr.response)));
    xhr.onerror = () => reject(new ApiError(0, 'The upload was interrupted, or the file could not be read.'));
    xhr.onabort = () => reject(new Error('The upload was canceled.'));
    signal.addEventListener('abort', () => xhr.abort());
    xhr.send(file);
  });
}
