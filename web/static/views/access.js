import { v1 } from '../lib/api.js';
import { permissions } from '../lib/permissions.js';
import { resourcePath } from '../lib/route.js';
import { galleryHeader } from './gallery.js';
import { locksCard } from './locks.js';
import { rolesCard } from './roles.js';
import { sharingCard } from './sharing.js';

/** @param {string} name @returns {Promise<View>} */
export default async function access(name) {
  /** @type {Gallery} */
  const gallery = await v1(resourcePath(name));
  const can = await permissions(gallery.id);
  const cards = await Promise.all([sharingCard(gallery, can), rolesCard(gallery, can), locksCard(gallery.id, can)]);
  return { title: `Access to ${name}`, content: [galleryHeader(gallery, 'Sharing, roles and locks'), cards] };
}
