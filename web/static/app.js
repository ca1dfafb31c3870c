// Loads the view that the address names, and keeps it current.
import { ApiError } from './lib/api.js';
import { byId, h, patch } from './lib/dom.js';
import { href, navigate, param, SHARED_GALLERY } from './lib/route.js';
import { loadSession, session } from './lib/session.js';
import { errorNotice, heading, link } from './lib/widgets.js';
import { applyTheme, frame, freshness } from './views/frame.js';
import { finishLogin, loginPage } from './views/login.js';

/** @type {[RegExp, () => Promise<{default: (...names: string[]) => Promise<View>}>][]} */
const ROUTES = [
  [/^$/, () => import('./views/overview.js')],
  [new RegExp(`^${SHARED_GALLERY}/images/([^/]+)$`), () => import('./views/shared-image.js')],
  [new RegExp(`^${SHARED_GALLERY}/images/([^/]+)/versions/([^/]+)$`), () => import('./views/shared-version.js')],
  [/^galleries$/, () => import('./views/galleries.js')],
  [/^galleries\/([^/]+)$/, () => import('./views/gallery.js')],
  [/^galleries\/([^/]+)\/access$/, () => import('./views/access.js')],
  [/^galleries\/([^/]+)\/mirrors$/, () => import('./views/mirrors.js')],
  [/^galleries\/([^/]+)\/feeds$/, () => import('./views/feeds.js')],
  [/^galleries\/([^/]+)\/feeds\/([^/]+)$/, () => import('./views/feed.js')],
  [/^galleries\/([^/]+)\/images\/([^/]+)$/, () => import('./views/image.js')],
  [/^galleries\/([^/]+)\/images\/([^/]+)\/policies$/, () => import('./views/policies.js')],
  [/^galleries\/([^/]+)\/images\/([^/]+)\/versions\/([^/]+)$/, () => import('./views/version.js')],
  [/^galleries\/([^/]+)\/images\/([^/]+)\/channels\/([^/]+)\/rollout$/, () => import('./views/rollout.js')],
  [/^rollouts$/, () => import('./views/rollouts.js')],
  [/^hosts$/, () => import('./views/hosts.js')],
  [/^hosts\/([^/]+)$/, () => import('./views/host.js')],
  [/^cluster$/, () => import('./views/cluster.js')],
  [/^catalog$/, () => import('./views/catalog.js')],
  [/^activity$/, () => import('./views/activity.js')],
  [/^usage$/, () => import('./views/usage.js')],
  [/^search$/, () => import('./views/search.js')],
  [/^settings$/, () => import('./views/principals.js')],
  [/^settings\/principals\/([^/]+)$/, () => import('./views/principal.js')],
  [/^settings\/tokens$/, () => import('./views/tokens.js')],
  [/^settings\/limits$/, () => import('./views/limits.js')],
];

let generation = 0;
let timer = 0;
let shown = { page: '', loaded: 0 };

const currentPage = () => `${location.pathname} ${param('subscription')}`;

async function loadView() {
  const path = location.pathname.replace(/^\/ui\/|\/$/g, '');
  for (const [pattern, load] of ROUTES) {
    const names = pattern.exec(path)?.slice(1).map(decodeURIComponent);
    if (names) {
      const [module] = await Promise.all([load(), loadSession()]);
      return module.default(...names);
    }
  }
  await loadSession();
  throw new ApiError(404, 'The console has no page at this address.');
}

/** @param {View} view @param {number} loaded when its data was read; 0 for an error page */
function show(view, loaded) {
  const moved = shown.page && shown.page !== currentPage();
  shown = { page: currentPage(), loaded };
  document.title = `${view.title} · Loggia`;
  patch(byId('app'), frame(view.content));
  if (moved) {
    closeDialog();
    byId('content').focus();
    scrollTo(0, 0);
  }
}

/** @param {unknown} error */
function showError(error) {
  if (shown.loaded && shown.page === currentPage() && !(error instanceof ApiError && [403, 404].includes(error.status))) {
    patch(byId('freshness'), freshness({ error, since: shown.loaded }));
    return;
  }
  const title = 'This page cannot be shown';
  show({ title, content: [heading(title, ''), errorNotice(error), h('p', {}, link(href('/galleries'), 'Go to the galleries'))] }, 0);
}

/** @param {unknown} [error] */
async function showLogin(error) {
  session.user = undefined;
  shown = { page: '', loaded: 0 };
  closeDialog();
  document.title = 'Log in · Loggia';
  byId('app').replaceChildren(await loginPage(error));
}

const closeDialog = () => document.querySelector('dialog')?.close();

/** @param {boolean} sessionOnly keeps the page and checks only the session, since each refused request adds to the activity log */
async function poll(sessionOnly) {
  const own = ++generation;
  const started = Date.now();
  clearTimeout(timer);
  const [result] = await Promise.allSettled([sessionOnly ? loadSession() : loadView()]);
  if (own !== generation) return;
  let seconds = 5;
  let refused = sessionOnly;
  if (result.status === 'fulfilled' && result.value) {
    show(result.value, started);
    seconds = result.value.refreshSeconds ?? seconds;
    refused = Boolean(result.value.refused);
  } else if (result.status === 'rejected' && result.reason.status === 401) {
    return showLogin(session.user && 'Your session has ended. Log in again.');
  } else if (result.status === 'rejected' && !sessionOnly) {
    showError(result.reason);
    refused = result.reason.status === 403;
  }
  // A slow node is polled less often.
  timer = setTimeout(() => document.hidden || poll(refused), Math.max(seconds * 1000, 2 * (Date.now() - started)));
}

const render = () => poll(false);

/** @param {MouseEvent} event */
function followLink(event) {
  const anchor = event.target instanceof Element && event.target.closest('a');
  if (!anchor || !anchor.getAttribute('href')?.startsWith('/ui/') || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  navigate(anchor.href);
}

const start = () => finishLogin().then(render, showLogin);

addEventListener('click', followLink);
addEventListener('popstate', start);
addEventListener('refresh', render);
addEventListener('visibilitychange', () => !document.hidden && shown.page && render());
applyTheme();
start();
