// What the views under Settings have in common. They need roles at the scope /.
import { permissions } from '../lib/permissions.js';
import { href } from '../lib/route.js';
import { card, heading, notAllowed, tabs } from '../lib/widgets.js';

/** @param {string} title of the open tab @param {string} action that reads it @param {(can: Can) => Promise<Child>} load @returns {Promise<View>} */
export async function settingsView(title, action, load) {
  const can = await permissions('');
  return {
    title,
    refreshSeconds: 15,
    content: [
      heading('Settings', 'These apply to the whole cluster.'),
      tabs('Settings', { 'Principals': href('/settings'), 'Tokens': href('/settings/tokens'), 'Bandwidth limits': href('/settings/limits') }, title),
      can(action) ? await load(can) : card(title, '', notAllowed(`${action} at the scope /`)),
    ],
  };
}
