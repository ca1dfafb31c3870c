// A version of a shared or community gallery, as its consumers see it.
import { v1 } from '../lib/api.js';
import { galleryLabel, nameList } from '../lib/format.js';
import { resourcePath } from '../lib/route.js';
import { button, facts, heading, time } from '../lib/widgets.js';
import { report } from './catalog.js';
import { catalogBreadcrumbs } from './shared-image.js';
import { badges, disksCard } from './version.js';

/** @param {...string} names gallery, image and version, which may be latest or a channel @returns {Promise<View>} */
export default async function sharedVersionView(...names) {
  /** @type {Version} */
  const version = await v1(resourcePath(...names));
  const { gallery, image, name } = version;
  return {
    title: `${galleryLabel(gallery)}/${image}/${name}`,
    refreshSeconds: 30,
    content: [
      catalogBreadcrumbs(gallery, image, name),
      heading(`${image} ${name}`, badges(version, []), gallery.startsWith('community:') && button('Report', () => report(version))),
      facts({
        'Published': time(version.published),
        'Regions': nameList(version.targetRegions.map((region) => region.name), 20),
        'End of life': version.endOfLifeDate?.slice(0, 10),
      }),
      disksCard(version),
    ],
  };
}
