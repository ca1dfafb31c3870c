import { galleryHeader, loadGallery } from './gallery.js';
import { loadLocks, locksCard } from './locks.js';
import { rolesCard } from './roles.js';
import { sharingCard } from './sharing.js';

/** @param {string} name @returns {Promise<View>} */
export default async function access(name) {
  const [gallery, can] = await loadGallery(name);
  const [sharing, roles, locks] = await Promise.all([sharingCard(gallery, can), rolesCard(gallery, can), loadLocks(gallery.id, can)]);
  return { title: `Access to ${name}`, content: [galleryHeader(gallery, can, 'Access'), sharing, roles, locksCard(gallery.id, locks, can)] };
}
