import { ApiError, armList, send } from './api.js';
import { shellWord } from './format.js';
import { param, withParams } from './route.js';

export const session = {
  /** @type {Identity | undefined} */
  user: undefined,
  /** @type {Subscription[]} */
  subscriptions: [],
  /** Seconds since the node last heard from a leader; 0 while its state is current. */
  stateAge: 0,
};

/** Reloads the session, and puts the subscription's id into an address that has its name or none. */
export async function loadSession() {
  const [me, subscriptions] = await Promise.all([send('/api/v1/acl/me'), armList('/subscriptions')]);
  session.user = await me.json();
  session.subscriptions = subscriptions;
  session.stateAge = Number(me.headers.get('Loggia-State-Age'));
  const subscription = param('subscription') ? idOf(param('subscription')) : session.user?.subscription ?? session.subscriptions[0]?.subscriptionId;
  if (subscription !== param('subscription')) history.replaceState(null, '', withParams({ subscription }));
}

/** An id need not be listed: an operator may open those of other tenants. @param {string} given a subscription's name or id */
function idOf(given) {
  const text = given.toLowerCase();
  if (/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(text)) return text;
  const named = session.subscriptions.filter(({ displayName }) => displayName.toLowerCase() === text);
  if (named.length === 1) return named[0].subscriptionId;
  throw new ApiError(404, `You have ${named.length ? 'several subscriptions' : 'no subscription'} named “${given}”.`);
}

/** A command line for the current subscription. Absent words are left out. @param {...(string | false)} words */
export function cli(...words) {
  const subscription = param('subscription');
  if (subscription && subscription !== session.user?.subscription) words.push('--subscription', subscription);
  return ['loggia', ...words.flatMap((word) => (word ? shellWord(word) : []))].join(' ');
}
