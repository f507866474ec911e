// What the text in the filter box stands for: a filter, a pasted value that identifies a user, or words to search for.

import {countUsers, quote} from './api.js';
import {pathOf} from './columns.js';

const fields = 'id|name|email|group|created|updated';
const condition = new RegExp(`(^|[\\s(-])(attributes\\.|(${fields})\\s*[!=<>:]|\\w+\\(\\s*(${fields})\\s*,)`);
const syntax = /["=<>:(]|\b(AND|OR|NOT|IN|IS|LIKE|null)\b/; // an attempt at a filter, whose error the gateway explains
// The gateway would take these words of a name, as in Kim In Su, for parts of a condition.
const reservedWord = new RegExp(`(?<=^|\\s)(${fields}|In|Is|Or|And|Like|[&+/–-])(?=$|\\s)`, 'g');
const mailbox = /^[^<>=]*<([^\s<>]+@[^\s<>]+)>[,;]?$/; // Ann <ann@example.org>
const id = /^\w[\w.~-]{0,127}$/, email = /^[^\s"=]+@\S+\.\S+$/, phone = /^[+(]*\d[\d\s().-]{6,}$/;
// A login, such as apple-id:7100, looks like a condition, but does not start with a field.
export const login = new RegExp(`^(?!-?(attributes\\.|(${fields}):))[\\w.-]+:[^\\s"]+$`);
const fieldOrLogin = /^\w+:[^\s"]+$/; // such as email:ann@example.org
const personalName = /^[\p{L}\p{M} '’]+$/u;

/**
 * conditionsFor returns the conditions under which a value would identify a user. It leaves out private attributes, so
 * that the results say nothing about secrets.
 * @param {string} value
 * @param {import('./session.js').Session} session
 * @returns {{lookups: string[], scans: string[], keys: string[]}} keys names the attributes that are tested
 */
const conditionsFor = (value, {unique, privateKeys}) => {
  const lookups = [], scans = [], keys = [];
  if (id.test(value)) lookups.push(`id=${quote(value)}`);
  if (email.test(value)) lookups.push(`email=${quote(value)}`);

  const spellings = new Set([value, phone.test(value) ? value.replace(/[^+\d]/g, '') : value]);
  for (const constraint of unique) {
    const [, key] = constraint.match(/^attributes\.([^+]+)/) || [];
    if (!key || privateKeys.includes(key)) continue;
    keys.push(key);
    const conditions = constraint.endsWith('+per-group') ? scans : lookups;
    for (const spelling of spellings) conditions.push(`${pathOf('attributes', key)}=${quote(spelling)}`);
  }
  return {lookups, scans, keys};
};

/**
 * satisfied returns the conditions that some user meets. It asks for each by itself, so that each can use its index.
 * @param {string[]} conditions
 * @param {AbortSignal} signal
 * @returns {Promise<string[]>}
 */
const satisfied = async (conditions, signal) => {
  const counts = await Promise.allSettled(conditions.map(filter => countUsers({filter}, signal)));
  const found = conditions.filter((_, i) => counts[i].value > 0);
  const unanswered = counts.find(({reason}) => reason && reason.status !== 400);
  if (unanswered && found.length === 0) throw unanswered.reason; // "No users match" might be wrong
  return found;
};

/**
 * searchFor returns the API's filter for a text. Someone's id, email or unique attribute finds just that user, which
 * spares a scan. A text of only letters may be a name as well; then `first` selects the users to list before the others.
 * Unless the text is a filter, `searched` says where it is sought, and `strict` lets any word pass with a warning.
 * @param {string} text
 * @param {import('./session.js').Session} session
 * @param {AbortSignal} signal
 * @returns {Promise<{filter: string, strict?: string, first?: string, searched?: string}>}
 */
export const searchFor = async (text, session, signal) => {
  const value = text.trim().replace(mailbox, '$1');
  const hasArrays = session.unique.some(constraint => constraint.includes('+each'));
  const mayBeLogin = login.test(value) || (hasArrays && fieldOrLogin.test(value));
  if (!value || (condition.test(value) && !mayBeLogin)) return {filter: value && text};

  const pasted = value.split(/[\s,;]+/).filter(Boolean);
  const isEmailList = pasted.length > 1 && pasted.every(word => email.test(word) && !/^[-(]/.test(word));
  if (isEmailList) return {filter: `email=(${pasted.map(quote).join(' OR ')})`, searched: 'whole emails'};

  const {lookups, scans, keys} = conditionsFor(value, session), mayBeName = personalName.test(value);
  const all = [...lookups, ...scans];
  const whole = [...id.test(value) ? ['id'] : [], ...keys].join(', ');
  if (login.test(value) && all.length > 0) {
    return {filter: all.join(' OR '), searched: `whole values of ${whole || 'email'}`};
  }

  const found = await satisfied(lookups, signal);
  if (mayBeName || found.length === 0) found.push(...await satisfied(scans, signal));

  const isLiteral = id.test(value) || phone.test(value);
  const isFilter = !isLiteral && syntax.test(value);
  const words = isLiteral ? quote(value) : isFilter ? text : value.replace(reservedWord, '"$1"');
  const searched = isFilter ? '' : 'name and email' + (whole && `, and whole values of ${whole}`);
  const strict = isFilter ? '' : 'false';
  if (found.length === 0) return {filter: words, strict, searched};

  const exact = found.join(' OR ');
  return mayBeName ? {filter: `${exact} OR (${words})`, strict, first: exact} : {filter: exact};
};
