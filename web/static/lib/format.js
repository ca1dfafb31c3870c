export function bytes(value = 0) {
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, value)) / 10));
  const scaled = value / 1024 ** power;
  return `${scaled.toFixed(power === 0 || scaled >= 100 ? 0 : 1)}\u00a0${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power]}`;
}

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 90) return `${Math.ceil(seconds)}\u00a0s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)}\u00a0min`;
  if (seconds < 48 * 3600) return `${Math.round(seconds / 3600)}\u00a0h`;
  return `${Math.round(seconds / 86400)}\u00a0days`;
}

/** @param {number} value */
export const number = (value) => value.toLocaleString('en');

/** @param {number} value @param {string} noun */
export const count = (value, noun) => `${number(value)} ${noun}${value === 1 ? '' : 's'}`;

/** @param {number} value @param {string} currency */
export function money(value, currency) {
  const amount = value.toLocaleString('en', { minimumFractionDigits: 2, maximumFractionDigits: value < 1 ? 4 : 2 });
  return `${amount} ${currency}`.trim();
}

/** Local time as YYYY-MM-DD hh:mm:ss. @param {string} text */
export function localTime(text) {
  const time = new Date(text);
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace('T', ' ');
}

/** Quotes one argument for a POSIX shell. @param {string} word */
export const shellWord = (word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** Shortens an ARM id. @param {string} id */
export function scopeName(id) {
  if (id === '/') return 'Everything';
  if (/^\/subscriptions\/[^/]+$/i.test(id)) return 'Subscription';
  const [, gallery, kind, image, version] =
    /\/Microsoft\.Compute\/galleries\/([^/]+)(?:\/(images|applications)\/([^/]+)(?:\/versions\/([^/]+))?)?$/i.exec(id) ?? [];
  if (!gallery) return id.split('/').filter(Boolean).slice(-2).join('/');
  return [gallery, kind === 'applications' ? `@${image}` : image, version].filter(Boolean).join('/');
}

/** @param {Version} version @param {number} lun */
export function diskName(version, lun) {
  if (version.application) return lun === 0 ? 'Package' : 'Configuration';
  return lun < 0 ? 'OS disk' : `Data disk ${lun}`;
}

/** @param {Version | VersionRow} version */
export const versionName = (version) => `${version.gallery}/${version.image}/${version.name}`;

/** @param {number[]} values */
export const sum = (values) => values.reduce((total, value) => total + value, 0);
