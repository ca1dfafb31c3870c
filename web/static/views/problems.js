// The cluster's list of problems. Each links to what it concerns, and stands inside the one that it follows from.
import { h } from '../lib/dom.js';
import { ago, count, number } from '../lib/format.js';
import { href, resourcePath, rolloutPath } from '../lib/route.js';
import { session } from '../lib/session.js';
import { detail, folded, link, notice } from '../lib/widgets.js';

/** @param {string} search REGION/ or REGION/NAME */
export const storesAddress = (search) => href('/cluster', { stores: search });

/** @param {string} [id] */
export const knowsSubscription = (id) => session.subscriptions.some(({ subscriptionId }) => subscriptionId === id);

/** The page of a problem's subject, unless there is none or it belongs to another tenant. @param {Problem} problem */
function addressOf({ code, check, subject, node, region, store, subscription, resource }) {
  if (store && (subject === store || check === 'replication')) return storesAddress(store);
  if (subscription) {
    if (!knowsSubscription(subscription)) return undefined;
    if (check === 'hosts') return href('/hosts', { subscription, state: code === 'hosts-revoked' ? 'revoked' : 'failed' });
    if (check.startsWith('rollout')) return href(resource ? rolloutPath(resource) : '/rollouts', { subscription });
    const names = resource?.split('/');
    return names && href(check === 'mirror' ? `${resourcePath(names[0])}/mirrors` : resourcePath(...names), { subscription });
  }
  if (subject === node) return href('/cluster', { nodes: node });
  if (subject === region) return storesAddress(`${region}/`);
  return check === 'quorum' ? href('/cluster') : undefined;
}

/** A command stays in the advice only where no page replaces it. @param {Problem} problem @param {Child[]} effects */
function problemNotice(problem, effects) {
  const { severity, code, subject, detail: cause, advice, remedy, since } = problem;
  const address = addressOf(problem);
  const linked = (/** @type {string} */ text) => (address ? link(address, text) : text);
  const title = subject === 'cluster' ? linked(cause.charAt(0).toUpperCase() + cause.slice(1)) : [linked(subject), `: ${cause}`];
  return notice(severity === 'failed' || code === 'node-down' ? 'bad' : 'warn', title, (address && remedy) || advice,
    since && detail(`It began ${ago(since)}.`),
    effects.length > 0 && h('div.stack.effects', { 'role': 'group', 'aria-label': 'Problems that follow from it' }, folded(effects)));
}

/** @param {Problem} problem @param {Outage} outage */
const explains = ({ code, store, region }, outage) =>
  (code === 'store-down' && store === `${outage.region}/${outage.store}`) || (code === 'key-unavailable' && region === outage.region);

/** @param {Outage} outage @param {boolean} withCause */
function outageNotice({ region, store, cause, versions, unserved, example: { subscription, names } }, withCause) {
  const example = link(href(resourcePath(...names), { subscription }), names.join('/'));
  return notice(unserved ? 'bad' : 'warn', `${count(versions, 'version')} with an unavailable replica in ${region}/${store}`,
    withCause && h('div', {}, `Cause: ${cause}.`),
    unserved ? ['No region serves ', unserved > 1 && `${number(unserved)} of them, such as `, example, '.']
      : ['Other replicas serve ', versions > 1 && 'all of them, such as ', example, '.']);
}

/** @param {Problem[]} problems in order of cause @param {Outage[]} [outages] of the user's versions */
export function problemNotices(problems, outages = []) {
  const effectsOf = Map.groupBy(problems, ({ causedBy }) => causedBy);
  const outagesOf = Map.groupBy(outages, (outage) => problems.find((problem) => explains(problem, outage)));
  /** @param {Problem} problem @returns {Element} */
  const tree = (problem) => problemNotice(problem, [
    ...(outagesOf.get(problem) ?? []).map((outage) => outageNotice(outage, false)),
    ...(problem.id && effectsOf.get(problem.id) || []).map(tree),
  ]);
  return [...(effectsOf.get(undefined) ?? []).map(tree), ...(outagesOf.get(undefined) ?? []).map((outage) => outageNotice(outage, true))];
}
