// Writes that depend only on the values that a person's decision rested on. The ETag alone would not do, because an
// application may write its counters faster than a browser can read the user and respond.

import {quote, readUser, readUsers} from './api.js';
import {pathOf} from './columns.js';
import {format, isObject, plain} from './json.js';

/**
 * A Premise is a value that must still be as it was shown.
 * @typedef {object} Premise
 * @property {string[]} keys such as ['name'] or ['attributes', 'address', 'city']
 * @property {boolean} [merges] the write cannot undo a simultaneous change of it, so it needs no condition
 */

const maxAttempts = 10, maxFilterBytes = 2048;

/** @param {Premise} premise */
export const pathTo = ({keys}) => keys.reduce(pathOf);

/**
 * valueAt returns the tree of a user's value, or undefined if it is missing. If something other than an object is in
 * the way, which a write would replace, it returns a text that equals no value.
 * @param {object} user
 * @param {Premise} premise
 */
export const valueAt = (user, {keys: [field, ...keys]}) => {
  if (field === 'group') return user.group;
  if (field !== 'attributes') return JSON.stringify(user[field]);
  return keys.reduce((tree, key) => isObject(tree) ? tree.get(key) : tree && 'gone', user.attributes);
};

/** textAt returns a user's value as JSON, or says that there is none. */
export const textAt = (user, premise) => format(valueAt(user, premise) || 'not set');

/** conditionFor returns the filter that holds while a value stays as it is, or '' if no filter can say that. */
const conditionFor = (user, premise) => {
  const path = pathTo(premise), value = valueAt(user, premise);
  if (!value || ['null', '""', '[]', '{}'].includes(format(value))) return `NOT ${path}:*`;
  if (typeof value !== 'string') return '';
  return `${path}=${value.startsWith('"') ? quote(plain(value)) : value}`;
};

/**
 * filterFor returns a filter that states as many premises as it can, and the others.
 * @returns {{filter: string, unstated: Premise[]}}
 */
const filterFor = (user, premises) => {
  const unstated = [];
  let filter = user.selectedBy ? `(${user.selectedBy})` : '';
  for (const premise of premises.filter(premise => !premise.merges)) {
    const condition = conditionFor(user, premise), longer = filter ? `${filter} AND ${condition}` : condition;
    if (condition && new Blob([longer]).size <= maxFilterBytes) filter = longer;
    else unstated.push(premise);
  }
  return {filter, unstated};
};

const isStillSelected = async ({id, selectedBy}) => !selectedBy
  || (await readUsers({filter: `id=${quote(id)} AND (${selectedBy})`, fields: 'id'}, '', 1)).users.length > 0;

/**
 * writeUnlessChanged writes a user if the premises still hold, and the filter `selectedBy` if the user has one. It reads
 * the user and compares them exactly. The write's condition then only has to cover the moment since that read.
 *
 * Otherwise it throws an error with the `current` user and the `changed` premises, or with the `unstated` premises if
 * they needed the ETag and that never lasted.
 * @template T
 * @param {object} shown the user on which the person decided
 * @param {Premise[]} premises
 * @param {(condition: {etag?: string, filter?: string}) => Promise<T>} write
 * @returns {Promise<T>}
 */
export const writeUnlessChanged = async (shown, premises, write) => {
  premises = [{keys: ['created']}, ...premises]; // or it might be another user with the same id
  const {filter, unstated} = filterFor(shown, premises);
  let isFilterRefused = false;

  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const current = await readUser(shown.id, shown.hasPrivate), isQuiet = current.etag === shown.etag;
    const changed = premises.filter(premise => textAt(current, premise) !== textAt(shown, premise));
    if (changed.length > 0 || !(isQuiet || await isStillSelected(shown))) {
      throw Object.assign(new Error('This user was changed meanwhile'), {current, changed});
    }

    const usesETag = isQuiet || isFilterRefused || unstated.length > 0;
    try {
      return await write(usesETag ? {etag: current.etag} : {filter});
    } catch (error) {
      // The filter may have too many conditions, or the cluster be in the middle of an upgrade.
      if (!usesETag && (error.status === 400 || error.code === 'needs_upgrade')) isFilterRefused = true;
      else if (error.status !== 412) throw error;
    }
  }
  throw Object.assign(new Error('This user is written too often to rule out a simultaneous change; try again'),
    {unstated: isFilterRefused ? [] : unstated});
};
