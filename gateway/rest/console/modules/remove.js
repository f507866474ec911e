// Deleting users.

import {deleteUser} from './api.js';
import {writeUnlessChanged} from './conditions.js';
import {confirmed} from './confirm.js';
import {count} from './units.js';

/** @typedef {{id: string, name: string, email: string, etag: string, selectedBy?: string}} User */

/**
 * @param {User[]} users
 * @returns {Promise<boolean>}
 */
export const confirmDelete = users => confirmed(
  users.length === 1 ? 'Delete this user?' : `Delete these ${users.length} users?`,
  users.map(user => [user.name, user.email, user.id].filter(Boolean).join(', ').replace(/\s+/g, ' ')).join('\n'), 'Delete');

/**
 * @param {{status?: number, changed?: object[], message: string}} error
 * @returns {string}
 */
const explain = ({status, changed, message}) => {
  if (changed) return `${changed.length > 0 ? 'Changed meanwhile' : 'No longer selected by the filter'}, and so left alone`;
  return status === 404 ? 'Already deleted' : `Deletion not confirmed (${message})`;
};

/** @param {User} user */
const deleteAsConfirmed = user => writeUnlessChanged(user, [{keys: ['name']}, {keys: ['email']}],
  condition => deleteUser(user.id, condition));

/**
 * deleteUsers deletes the users that are still as the confirmation showed them, and still match the filter that found
 * them. It describes what became of each.
 * @param {User[]} users
 * @returns {Promise<{done: string, problems: string[]}>}
 */
export const deleteUsers = async users => {
  const deleted = [], failed = new Map();
  for (const [i, {reason: error}] of (await Promise.allSettled(users.map(deleteAsConfirmed))).entries()) {
    if (error) {
      const why = explain(error);
      failed.set(why, [...failed.get(why) || [], users[i].id]);
    } else {
      deleted.push(users[i].id);
    }
  }
  return {done: `${deleted.length === 1 ? deleted[0] : count(deleted.length, 'user')} deleted`,
    problems: [...failed].map(([why, ids]) => `${why}: ${ids.join(', ')}`)};
};
