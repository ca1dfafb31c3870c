/** Groups a channel's regions by one of their versions. @param {ChannelRegion[]} regions @param {'version' | 'pending' | 'revoked'} key */
export function regionsByVersion(regions, key) {
  const versions = [...new Set(regions.flatMap((region) => region[key] ?? []))].sort((a, b) => b.localeCompare(a, 'en', { numeric: true }));
  return versions.map((version) => ({ version, names: regions.filter((region) => region[key] === version).map(({ name }) => name) }));
}

/** @param {ChannelRegion} region */
export const canRollBack = ({ version, previous, pending, revoked }) => Boolean(previous || pending || revoked && version);
