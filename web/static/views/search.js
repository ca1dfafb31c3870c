import { list } from '../lib/api.js';
import { count, displayPath } from '../lib/format.js';
import { noMatches } from '../lib/forms.js';
import { hostPath, href, resourcePath } from '../lib/route.js';
import { session } from '../lib/session.js';
import { badge, card, detail, empty, heading, link, pager, prose, table, tags } from '../lib/widgets.js';

/** @returns {Promise<View>} */
export default async function search() {
  /** @type {Page<Match>} */
  const page = await list('search');
  const rows = page.rows.map(({ subscription, names, host, description, tags: matching }) => [
    [prose(link(href(host ? hostPath(names[0]) : resourcePath(...names), subscription ? { subscription } : {}), displayPath(names))), detail(description)],
    host ? 'Host' : ['Gallery', names[1]?.startsWith('@') ? 'Application' : 'Image', 'Version'][names.length - 1],
    subscription
      ? session.subscriptions.find(({ subscriptionId }) => subscriptionId === subscription)?.displayName
      : names[0].startsWith('shared:') ? 'Shared with you' : badge('warn', 'Community, not verified'),
    matching && prose(tags(matching)),
  ]);
  return {
    title: 'Search',
    refreshSeconds: 60,
    content: [
      heading('Search', 'Names, descriptions, tags and labels of the galleries and hosts that you can read, and names in shared and community galleries.'),
      card(count(page.total, 'result'), '', table('Results', ['Name', 'Kind', 'Found in', 'Matching tags or labels'], rows,
        noMatches() || empty('Type in the search box above', 'For example: debian, debian 1.2, berlin-1 or team=web.')), pager(page)),
    ],
  };
}
