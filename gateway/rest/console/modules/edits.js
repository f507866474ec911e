// What an edit of a user's attributes consists of.

import {pathOf} from './columns.js';
import {format, isObject, merged} from './json.js';

/**
 * An Edit changes one value. If it `merges`, adding and removing elements has the same effect as storing the value.
 * @typedef {import('./conditions.js').Premise & {value: *, add?: string[], remove?: string[]}} Edit
 */

export const isText = tree => typeof tree === 'string' && tree.startsWith('"');

// elementsBetween is only for arrays of strings, such as roles, because the gateway takes 1 and 1.0 for the same element.
const elementsBetween = (from, to) => {
  if (![from, to].every(tree => Array.isArray(tree) && tree.every(isText))) return {};
  const add = [...new Set(to)].filter(text => !from.includes(text));
  const remove = [...new Set(from)].filter(text => !to.includes(text));
  const result = [...from.filter(text => to.includes(text)), ...add];
  return {merges: format(result) === format(to), add, remove};
};

/**
 * editsIn returns the values that a merge patch changes in an object.
 * @returns {Edit[]}
 */
export const editsIn = (patch, object, parents = ['attributes']) => [...patch].flatMap(([key, value]) => {
  const keys = [...parents, key], old = object.has(key) ? object.get(key) : new Map();
  const descends = isObject(old) && isObject(value) && value.size > 0;
  return descends ? editsIn(value, old, keys) : [{keys, value, ...elementsBetween(old, value)}];
});

/** put sets a value in a tree, and creates the objects on its way. */
const put = (tree, [key, ...keys], value) => tree.set(key, keys.length > 0 ? put(tree.get(key) || new Map(), keys, value) : value);

/**
 * updateFor returns the body of an update.
 * @param {string} id
 * @param {Edit[]} edits
 * @param {boolean} byElements arrays are changed with add and remove where that is possible
 */
export const updateFor = (id, edits, byElements) => {
  const body = new Map([['id', JSON.stringify(id)]]);
  for (const edit of edits) {
    if (byElements && edit.merges) {
      for (const op of ['add', 'remove']) if (edit[op].length > 0) put(body, [op, edit.keys.reduce(pathOf)], edit[op]);
    } else {
      put(body, edit.keys, edit.value);
    }
  }
  return body;
};

const typeOf = tree => {
  if (isObject(tree)) return 'an object';
  if (Array.isArray(tree)) return 'an array';
  return {'"': 'a string', t: 'a boolean', f: 'a boolean', n: 'null'}[tree[0]] || 'a number';
};

// typesIn lists the types at each path of a tree. An array's elements share a path, because an edit can move them.
const typesIn = (tree, path = 'attributes', types = new Map()) => {
  if (!types.has(path)) types.set(path, []);
  types.get(path).push(typeOf(tree));
  if (isObject(tree)) for (const [key, value] of tree) typesIn(value, pathOf(path, key), types);
  if (Array.isArray(tree)) for (const element of tree) typesIn(element, path + '[]', types);
  return types;
};

/**
 * typeChanges describes where a merge patch replaces a value with one of another type, or gives an array an element of
 * a new type. A null has no type to keep.
 * @returns {string[]}
 */
export const typeChanges = (attributes, patch) => {
  const before = typesIn(attributes);
  return [...typesIn(merged(attributes, patch))].flatMap(([path, types]) => {
    const old = before.get(path) || [], kept = [...new Set(old)].filter(type => type !== 'null');
    const growth = type => types.filter(t => t === type).length - old.filter(t => t === type).length;
    const lost = kept.find(type => growth(type) < 0);
    const gained = [...new Set(types)].find(type => growth(type) > 0 && (lost || !old.includes(type)));
    return gained && kept.length > 0 ? [`${path} was ${lost || kept[0]}, and would be ${gained}.`] : [];
  });
};
