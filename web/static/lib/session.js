import { armList, send } from './api.js';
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

/** Reloads the session, and adds the default subscription to an address that has none. */
export async function loadSession() {
  const [me, subscriptions] = await Promise.all([send('/api/v1/acl/me'), armList('/subscriptions')]);
  session.user = await me.json();
  session.subscriptions = subscriptions;
  session.stateAge = Number(me.headers.get('Loggia-State-Age'));
  if (!param('subscription')) {
    const subscription = session.user?.subscription ?? session.subscriptions[0]?.subscriptionId;
    history.replaceState(null, '', withParams({ subscription }));
  }
}

/** A command line for the current subscription. Absent words are left out. @param {...(string | false)} words */
export function cli(...words) {
  const subscription = param('subscription');
  if (subscription && subscription !== session.user?.subscription) words.push('--subscription', subscription);
  return ['loggia', ...words.flatMap((word) => (word ? shellWord(word) : []))].join(' ');
}
