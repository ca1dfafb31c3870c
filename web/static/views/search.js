import { list } from '../lib/api.js';
import { count } from '../lib/format.js';
import { noMatches } from '../lib/forms.js';
import { href, param, resourcePath } from '../lib/route.js';
import { session } from '../lib/session.js';
import { card, detail, empty, heading, link, pager, prose, table, tags } from '../lib/widgets.js';

/** @returns {Promise<View>} */
export default async function search() {
  /** @type {Page<Match>} */
  const page = await list('search');
  const rows = page.rows.map(({ subscription, names, description, tags: matching }) => [
    [prose(link(href(resourcePath(...names), { subscription }), names.join('/'))), detail(description)],
    ['Gallery', names[1]?.startsWith('@') ? 'Application' : 'Image', 'Version'][names.length - 1],
    session.subscriptions.find(({ subscriptionId }) => subscriptionId === subscription)?.displayName, matching && prose(tags(matching)),
  ]);
  return {
    title: 'Search',
    refreshSeconds: 60,
    content: [
      heading('Search', ['Names, descriptions and tags in all galleries that you can read. Also search ',
        link(href('/catalog', { kind: 'shared', q: param('q') }), 'what is shared with you'), '.']),
      card(count(page.total, 'result'), '', table('Results', ['Name', 'Kind', 'Subscription', 'Matching tags'], rows,
        noMatches() || empty('Type in the search box above', 'For example: debian, debian 1.2, or team=web.')), pager(page)),
    ],
  };
}
