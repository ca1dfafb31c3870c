// The navigation and the banners around every view.
import { request } from '../lib/api.js';
import { byId, formValues, h, valueOf } from '../lib/dom.js';
import { duration } from '../lib/format.js';
import { field, select } from '../lib/forms.js';
import { subscriptionLabel } from '../lib/labels.js';
import { href, navigate, param, SHARED_GALLERY } from '../lib/route.js';
import { session } from '../lib/session.js';
import { button, errorNotice, notice } from '../lib/widgets.js';

const SECTIONS = [
  { path: '', label: 'Overview', icon: 'M4 4h6v8H4zM14 4h6v4h-6zM4 16h6v4H4zM14 12h6v8h-6z' },
  { path: 'galleries', label: 'Galleries', icon: 'M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5' },
  { path: 'rollouts', label: 'Rollouts', icon: 'M3 19h6v-5h6V9h6V4' },
  { path: 'hosts', label: 'Hosts', icon: 'M4 4h16v7H4zM4 13h16v7H4zM7 7.5h2M7 16.5h2' },
  { path: 'catalog', label: 'Catalog', icon: 'M3 12a9 9 0 1018 0 9 9 0 10-18 0h18M12 3c-5 5-5 13 0 18 5-5 5-13 0-18' },
  { path: 'activity', label: 'Activity', icon: 'M3 12h4l3-8 4 16 3-8h4' },
  { path: 'usage', label: 'Usage', icon: 'M4 20h16M7 16v-5M12 16V5M17 16V8' },
  { path: 'cluster', label: 'Cluster', icon: 'M9 3h6v6H9zM3 15h6v6H3zM15 15h6v6h-6zM12 9v3M6 15v-3h12v3' },
  { path: 'settings', label: 'Settings', icon: 'M4 7h9M19 7h1M4 17h1M11 17h9M13 7a3 3 0 106 0 3 3 0 10-6 0M5 17a3 3 0 106 0 3 3 0 10-6 0' },
];

export const brand = () => h('div.brand', {}, h('img', { src: '/ui/static/logo.svg', alt: '' }), 'Loggia');

export function applyTheme(theme = localStorage.getItem('theme') ?? 'system') {
  localStorage.setItem('theme', theme);
  document.documentElement.dataset.theme = theme;
}

async function logOut() {
  await request('/auth/logout', { method: 'POST' });
  location.assign('/ui/');
}

/** Says how old the data on the page is, unless it is current. @param {{error: unknown, since: number}} [failure] */
export function freshness(failure) {
  if (failure) {
    const age = session.stateAge + (Date.now() - failure.since) / 1000;
    return [errorNotice(failure.error), notice('warn', `The data below is ${duration(age)} old`)];
  }
  return session.stateAge > 0 && notice('warn', `This node cannot reach a leader. Its data is ${duration(session.stateAge)} old.`,
    'Changes fail until it reaches a quorum again. For current data, open the console on a node of another region.');
}

function searchForm() {
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    navigate(href('/search', formValues(event.target)));
  };
  const label = 'Search galleries and hosts';
  return h('form.search', { role: 'search', onsubmit }, h('input', { type: 'search', name: 'q', maxlength: 200, 'aria-label': label,
    placeholder: label, value: location.pathname === '/ui/search' ? param('q') : '' }));
}

/** The address at which a phone's menu was opened. It closes when the address changes. */
let menuOpenedAt = '';

function menuButton() {
  if (menuOpenedAt !== location.href) menuOpenedAt = '';
  const onclick = (/** @type {Event} */ event) => {
    menuOpenedAt = menuOpenedAt ? '' : location.href;
    /** @type {Element} */ (event.currentTarget).ariaExpanded = String(Boolean(menuOpenedAt));
  };
  return h('button.menu', { 'type': 'button', 'aria-expanded': String(Boolean(menuOpenedAt)), 'aria-controls': 'sections', onclick }, 'Menu');
}

/** @param {Child} content */
export function frame(content) {
  const parts = location.pathname.split('/');
  const section = location.pathname.match(`^/ui/${SHARED_GALLERY}`) ? 'catalog' : parts[8] === 'rollout' ? 'rollouts' : parts[2];
  const ids = new Set([...session.subscriptions.map(({ subscriptionId }) => subscriptionId), param('subscription')].filter(Boolean));
  const subscriptions = select({ onchange: (event) => navigate(href(`/${section}`, { subscription: valueOf(event.target) })) },
    [...ids].map((id) => [id, subscriptionLabel(id)]), param('subscription'));
  const themes = select({ 'aria-label': 'Theme', onchange: (event) => applyTheme(valueOf(event.target)) },
    [['system', 'Auto'], ['light', 'Light'], ['dark', 'Dark']], document.documentElement.dataset.theme);
  return h('div.frame', {},
    h('nav.sidebar', { 'id': 'sections', 'aria-label': 'Sections' },
      h('button.offscreen', { onclick: () => byId('content').focus() }, 'Skip to content'),
      brand(),
      SECTIONS.map(({ path, label, icon }) => h('a', { href: href(`/${path}`), 'aria-current': path === section && 'page' },
        h('svg', { viewBox: '0 0 24 24', 'aria-hidden': 'true' }, h('path', { d: icon })), label))),
    h('header.topbar', {},
      menuButton(), session.subscriptions.length > 0 && field('Subscription', subscriptions), searchForm(),
      session.user && h('span.user', {}, h('strong', {}, session.user.name), ` via ${session.user.region}`),
      h('div.actions', {}, themes, button('Log out', logOut))),
    h('main', { id: 'content', tabindex: -1 }, h('div.stack', { id: 'freshness' }, freshness()), content));
}
