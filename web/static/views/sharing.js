import { arm, v1List } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { nameList } from '../lib/format.js';
import { selectField, textField } from '../lib/forms.js';
import { directory, labels, ownSubscriptions } from '../lib/labels.js';
import { href, param, resourcePath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { badge, button, card, empty, externalLink, facts, link, notice, table } from '../lib/widgets.js';
import { armWrite } from '../lib/writes.js';

/** @type {Record<string, {label: string, flag: string}>} */
const RECIPIENTS = {
  Subscriptions: { label: 'Subscription', flag: '--subscription-ids' },
  AADTenants: { label: 'Tenant', flag: '--tenant-ids' },
};

/** @param {Gallery} gallery @param {Can} can */
export async function sharingCard(gallery, can) {
  /** @type {[{properties: {sharingProfile: SharingProfile}}, Feed[]]} */
  const [{ properties }, allFeeds] = await Promise.all([arm(gallery.id, { params: { $select: 'Permissions' } }), v1List('/feeds')]);
  const feeds = allFeeds.filter((feed) => feed.gallery === gallery.name && feed.subscription === param('subscription'));
  const { permissions: mode, groups = [], communityGalleryInfo: community } = properties.sharingProfile;
  const allowed = can('Microsoft.Compute/galleries/share/action');
  const actions = allowed && [
    mode !== 'Community' && button('Share', () => addRecipient(gallery)),
    mode !== 'Groups' && !community?.communityGalleryEnabled && button('Make public', () => makePublic(gallery, community)),
    mode !== 'Private' && button('Stop sharing', () => reset(gallery, feeds), 'danger'),
  ];
  if (community) {
    return card('Sharing', actions, feedsNotice(gallery, feeds), facts({
      'Community gallery': community.communityGalleryEnabled ? badge('info', 'public') : badge('warn', 'not public yet'),
      'Public name': community.publicNames?.[0],
      'Publisher': externalLink(community.publisherUri),
      'Contact': community.publisherContact,
      'Legal agreement': externalLink(community.eula),
    }));
  }
  const [subscriptions, tenants] = groups.length ? await Promise.all([directory('subscriptions'), directory('tenants')]) : [[], []];
  const [subscription, tenant] = [labels([...ownSubscriptions(), ...subscriptions]), labels(tenants)];
  const rows = groups.flatMap(({ type, ids }) => ids.map((id) => [
    h('div.prose', { title: id }, (type === 'AADTenants' ? tenant : subscription)(id)), RECIPIENTS[type].label,
    allowed && button('Remove', () => removeRecipient(gallery, type, id))]));
  return card('Sharing', actions, feedsNotice(gallery, feeds), table('Recipients', ['Shared with', 'Type', ''], rows,
    empty(feeds.length ? 'No other recipients' : 'This gallery is private',
      'An owner can share it with a subscription or a tenant, or make it public.')));
}

/** Feeds serve a gallery whatever its sharing mode is. @param {Gallery} gallery @param {Feed[]} feeds */
function feedsNotice(gallery, feeds) {
  const anonymous = feeds.filter((feed) => feed.anonymous).map(({ name }) => name);
  const withSecret = feeds.filter((feed) => !feed.anonymous).map(({ name }) => name);
  return feeds.length > 0 && notice(anonymous.length ? 'warn' : 'info', anonymous.length ? 'Open to anyone through a feed' : 'Served by feeds',
    anonymous.length > 0 && h('div', {}, `Anyone who can reach a node can read ${nameList(anonymous)}.`),
    withSecret.length > 0 && h('div', {}, `Whoever has the secret can read ${nameList(withSecret)}.`),
    link(href(`${resourcePath(gallery.name)}/feeds`), 'Manage feeds'));
}

/** @param {Gallery} gallery @param {string} operationType */
const share = (gallery, operationType, body = {}) => armWrite('POST', gallery.id, 'share', { body: { operationType, ...body } });

/** @param {Gallery} gallery */
function addRecipient(gallery) {
  confirmAction({
    title: `Share ${gallery.name}`,
    verb: 'Share',
    fields: [
      textField('Subscription or tenant (name or id)', 'recipient'),
      selectField('Kind', 'type', [['', 'Whichever has this name or id'], ['Subscriptions', 'Subscription'], ['AADTenants', 'Tenant']]),
    ],
    command: ({ recipient, type }) => cli('share', 'add', gallery.name, type && RECIPIENTS[type].flag, recipient || 'RECIPIENT'),
    request: ({ recipient, type }) => share(gallery, 'Add', { groups: [{ type: type || undefined, ids: [recipient] }] }),
  });
}

/** @param {Gallery} gallery @param {string} type @param {string} id */
function removeRecipient(gallery, type, id) {
  confirmAction({
    title: `Stop sharing ${gallery.name} with ${id}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('share', 'remove', gallery.name, RECIPIENTS[type].flag, id),
    request: () => share(gallery, 'Remove', { groups: [{ type, ids: [id] }] }),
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
    request: (communityGalleryInfo) => share(gallery, 'EnableCommunity', { communityGalleryInfo }),
  });
}

/** @param {Gallery} gallery @param {Feed[]} feeds */
function reset(gallery, feeds) {
  confirmAction({
    title: `Stop sharing ${gallery.name}`,
    verb: 'Stop sharing',
    danger: true,
    command: () => cli('share', 'reset', gallery.name, feeds.some(({ anonymous }) => anonymous) && '--keep-feeds'),
    request: () => share(gallery, 'Reset'),
  });
}
