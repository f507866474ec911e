// Deleting users.

import {deleteUser} from './api.js';
import {confirmed} from './confirm.js';
import {count} from './units.js';

/** @typedef {{id: string, name: string, email: string, etag: string}} User */

/**
 * @param {User[]} users
 * @returns {Promise<boolean>}
 */
export const confirmDelete = users => confirmed(
  users.length === 1 ? 'Delete this user?' : `Delete these ${users.length} users?`,
  users.map(user => [user.name, user.email, user.id].filter(Boolean).join(', ').replace(/\s+/g, ' ')).join('\n'), 'Delete');

/**
 * @param {{status?: number, hasETag?: boolean, message: string}} error
 * @returns {string}
 */
const explain = ({status, hasETag, message}) => {
  if (status !== 412) return `Deletion not confirmed (${message})`;
  return hasETag ? 'Changed meanwhile, and so left alone' : 'Already deleted';
};

/**
 * deleteUsers deletes the users that are still as they were shown, and describes what became of each.
 * @param {User[]} users
 * @returns {Promise<{done: string, problems: string[]}>}
 */
export const deleteUsers = async users => {
  const deleted = [], failed = new Map();
  for (const [i, {reason: error}] of (await Promise.allSettled(users.map(deleteUser))).entries()) {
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
