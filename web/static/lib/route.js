// The address holds all state of a view, so every view has a deep link.

/** @param {string} name */
export const param = (name) => new URLSearchParams(location.search).get(name) ?? '';

/** @param {Params} params */
export function queryString(params) {
  const present = Object.entries(params).flatMap(([name, values]) => [values].flat().filter(Boolean).map((value) => [name, String(value)]));
  return present.length ? `?${new URLSearchParams(present)}` : '';
}

/** The address of a view in the current subscription. @param {string} path @param {Params} [params] */
export const href = (path, params) => `/ui${path}${queryString({ subscription: param('subscription'), ...params })}`;

/** The current address with changed parameters. @param {Params} params */
export function withParams(params) {
  return location.pathname + queryString({ ...Object.fromEntries(new URLSearchParams(location.search)), ...params });
}

/** The path of a gallery, image or version, below both /ui and /v1. @param {...string} names */
export function resourcePath(...names) {
  return names.map((name, i) => `/${['galleries', 'images', 'versions'][i]}/${encodeURIComponent(name)}`).join('');
}

/** @param {Version | VersionRow} version */
export const versionPath = (version) => resourcePath(version.gallery, version.image, version.name);

/** @param {string} name */
export const hostPath = (name) => `/hosts/${encodeURIComponent(name)}`;

/** @param {string} channel GALLERY/IMAGE/CHANNEL */
export function rolloutPath(channel) {
  const [gallery, image, name] = channel.split('/');
  return `${resourcePath(gallery, image)}/channels/${encodeURIComponent(name)}/rollout`;
}

/** Matches the path of a shared or community gallery, which belongs to the catalog. */
export const SHARED_GALLERY = 'galleries/((?:shared|community)(?::|%3[Aa])[^/]+)';

export const refresh = () => dispatchEvent(new Event('refresh'));

/** @param {string} address */
export function navigate(address) {
  history.pushState(null, '', address);
  refresh();
}

let filterTimer = 0;

/** Changes a filter and returns to the first page. @param {string} name @param {string} value */
export function setFilter(name, value) {
  history.replaceState(null, '', withParams({ [name]: value, [`${name}Page`]: '', page: '', before: '', after: '' }));
  clearTimeout(filterTimer);
  filterTimer = setTimeout(refresh, 150);
}
