import { request } from '../lib/api.js';
import { formValues, h, patch } from '../lib/dom.js';
import { textField } from '../lib/forms.js';
import { param, queryString, refresh } from '../lib/route.js';
import { button, copyable, detail, errorNotice } from '../lib/widgets.js';
import { brand } from './frame.js';

/** Completes a login if the address is a one-time link or a redirect from an OIDC provider. */
export async function finishLogin() {
  const link = /^#login=([\w-]+)\.(\w+)$/.exec(location.hash);
  if (link) {
    history.replaceState(null, '', location.pathname + location.search);
    await request(`/auth/links/${link[1]}`, { method: 'POST', body: { code: link[2] } });
  } else if (location.pathname === '/ui/callback') {
    const [code, state, refusal] = ['code', 'state', 'error'].map(param);
    history.replaceState(null, '', sessionStorage.getItem('returnTo') ?? '/ui/');
    if (refusal) throw new Error(`The OIDC provider refused the login (${refusal.slice(0, 40)}). Ask its administrator for access.`);
    await request('/auth/oidc/finish', { method: 'POST', body: { code, state } });
  }
}

/** @param {string} issuer */
async function startOIDC(issuer) {
  /** @type {{url: string}} */
  const { url } = await request('/auth/oidc/start', { method: 'POST', body: { issuer } });
  sessionStorage.setItem('returnTo', location.pathname + location.search);
  location.assign(url);
}

/** @param {unknown} error why the last login failed or ended */
export async function loginPage(error) {
  /** @type {Partial<List<{name: string}>>} */
  const { value: issuers = [] } = await fetch(`/v1/login${queryString({ issuer: param('issuer') })}`)
    .then((response) => response.json()).catch(() => ({})); // token login works without the list
  const outcome = h('div', {}, Boolean(error) && errorNotice(error));
  const fail = (/** @type {unknown} */ reason) => patch(outcome, errorNotice(reason));
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    request('/auth/token', { method: 'POST', body: formValues(event.target) }).then(refresh, fail);
  };
  return h('main.login', {}, brand(),
    h('form.card', { onsubmit },
      h('h1', {}, 'Log in'), outcome,
      issuers.map(({ name }) => button(`Log in with ${name}`, () => startOIDC(name).catch(fail), 'primary')),
      textField('Access token', 'token', { type: 'password', autofocus: !issuers.length }),
      h(issuers.length ? 'button' : 'button.primary', {}, 'Log in with token'),
      h('div', {}, detail('Already using the CLI? It prints a one-time login link:'), copyable('loggia ui'))));
}
