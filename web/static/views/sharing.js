import { arm } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { selectField, textField } from '../lib/forms.js';
import { cli } from '../lib/session.js';
import { badge, button, card, empty, externalLink, facts, table } from '../lib/widgets.js';

/** @type {Record<string, {label: string, flag: string}>} */
const RECIPIENTS = {
  Subscriptions: { label: 'Subscription', flag: '--subscription-ids' },
  AADTenants: { label: 'Tenant', flag: '--tenant-ids' },
};

/** @param {Gallery} gallery @param {Can} can */
export async function sharingCard(gallery, can) {
  /** @type {{properties: {sharingProfile: SharingProfile}}} */
  const { properties } = await arm(gallery.id, { params: { $select: 'Permissions' } });
  const { permissions: mode, groups = [], communityGalleryInfo: community } = properties.sharingProfile;
  const allowed = can('Microsoft.Compute/galleries/share/action');
  const actions = allowed && [
    mode !== 'Community' && button('Share', () => addRecipient(gallery)),
    mode !== 'Groups' && !community?.communityGalleryEnabled && button('Make public', () => makePublic(gallery, community)),
    mode !== 'Private' && button('Stop sharing', () => reset(gallery), 'danger'),
  ];
  if (community) {
    return card('Sharing', actions, facts({
      'Community gallery': community.communityGalleryEnabled ? badge('info', 'public') : badge('warn', 'not public yet'),
      'Public name': community.publicNames?.[0],
      'Publisher': externalLink(community.publisherUri),
      'Contact': community.publisherContact,
      'Legal agreement': externalLink(community.eula),
    }));
  }
  const rows = groups.flatMap(({ type, ids }) =>
    ids.map((id) => [id, RECIPIENTS[type].label, allowed && button('Remove', () => removeRecipient(gallery, type, id))]));
  return card('Sharing', actions, table('Recipients', ['Shared with', 'Type', ''], rows,
    empty('This gallery is private', 'An owner can share it with a subscription or a tenant, or make it public.')));
}

/** @param {Gallery} gallery @param {string} operationType */
const share = (gallery, operationType, body = {}) => arm(`${gallery.id}/share`, { method: 'POST', body: { operationType, ...body } });

/** @param {Gallery} gallery */
function addRecipient(gallery) {
  confirmAction({
    title: `Share ${gallery.name}`,
    text: 'The recipient can list and download the images of this gallery.',
    verb: 'Share',
    fields: [
      selectField('Share with', 'type', Object.entries(RECIPIENTS).map(([type, { label }]) => [type, label])),
      textField('Recipient id', 'id'),
    ],
    command: ({ type, id }) => cli('share', 'add', gallery.name, RECIPIENTS[type].flag, id || 'ID'),
    run: ({ type, id }) => share(gallery, 'Add', { groups: [{ type, ids: [id] }] }),
  });
}

/** @param {Gallery} gallery @param {string} type @param {string} id */
function removeRecipient(gallery, type, id) {
  confirmAction({
    title: `Stop sharing ${gallery.name} with ${id}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('share', 'remove', gallery.name, RECIPIENTS[type].flag, id),
    run: () => share(gallery, 'Remove', { groups: [{ type, ids: [id] }] }),
  });
}

/** @param {Gallery} gallery @param {SharingProfile['communityGalleryInfo']} stored */
function makePublic(gallery, stored) {
  confirmAction({
    title: `Make ${gallery.name} public`,
    text: 'Everyone who can log in to this cluster, in any tenant, can download its images and read these details.',
    verb: 'Make public',
    fields: [
      textField('Name prefix (5 to 16 letters and digits)', 'publicNamePrefix', { value: stored?.publicNamePrefix }),
      textField('Contact email', 'publisherContact', { type: 'email', value: stored?.publisherContact }),
      textField('Publisher URL', 'publisherUri', { value: stored?.publisherUri }),
      textField('Legal agreement (text or URL)', 'eula', { value: stored?.eula }),
    ],
    command: (info) => cli('share', 'community', gallery.name, '--prefix', info.publicNamePrefix || 'PREFIX',
      '--publisher-email', info.publisherContact || 'EMAIL', '--publisher-url', info.publisherUri || 'URL', '--eula', info.eula || 'TEXT'),
    run: (communityGalleryInfo) => share(gallery, 'EnableCommunity', { communityGalleryInfo }),
  });
}

/** @param {Gallery} gallery */
function reset(gallery) {
  confirmAction({
    title: `Stop sharing ${gallery.name}`,
    text: 'All recipients lose access, and a public name is lost for good. Role assignments are kept.',
    verb: 'Stop sharing',
    danger: true,
    command: () => cli('share', 'reset', gallery.name),
    run: () => share(gallery, 'Reset'),
  });
}
