import { notice } from './widgets.js';

/** Warns of a name that need not be unique. @param {string} noun @param {string} name @param {{name: string}[]} existing */
export function duplicateNotice(noun, name, existing) {
  return existing.some((other) => other.name.toLowerCase() === name.toLowerCase()) &&
    notice('warn', `A ${noun} named ${name} already exists`, 'With a second one, commands need an id in place of this name.');
}
