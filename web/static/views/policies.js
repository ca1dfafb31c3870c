// The rules of an image: defaults, retention and locks.
import { list, v1 } from '../lib/api.js';
import { lastSegment, nameList, targetText } from '../lib/format.js';
import { imageAction, permissions } from '../lib/permissions.js';
import { resourcePath } from '../lib/route.js';
import { button, card, facts } from '../lib/widgets.js';
import { editDefaults } from './image-actions.js';
import { imageHeader } from './image.js';
import { loadLocks, locksCard } from './locks.js';
import { retentionCard, retentionNotice } from './retention.js';

/** @param {string} gallery @param {string} name @returns {Promise<View>} */
export default async function policies(gallery, name) {
  /** The etag covers the policy, so the definition is read first. @type {Definition} */
  const image = await v1(resourcePath(gallery, name));
  /** @type {VersionPage} */
  const { retention, retentionBlocked } = await list('versions', { gallery, image: name });
  const can = await permissions(image.id);
  return {
    title: `Policies of ${gallery}/${name}`,
    content: [
      imageHeader(image, can, 'Policies'), retentionNotice(retentionBlocked),
      !name.startsWith('@') && card('Defaults for new versions', can(imageAction(name, 'write')) && button('Edit defaults', () => editDefaults(image)),
        facts({
          'Regions': image.defaultRegions ? nameList(image.defaultRegions.map(targetText), 20) : 'Those of the newest release',
          'Encryption set': lastSegment(image.defaultEncryptionSet) || 'That of the newest release, if any',
          'Unencrypted versions': image.requireEncryption ? 'Refused' : 'Allowed',
        })),
      retentionCard(image, retention, can), locksCard(image.id, await loadLocks(image.id, can), can),
    ],
  };
}
