// The columns of a table of users. A column is named by its path in a filter, such as attributes.address.city.

import {make} from './dom.js';
import {format, isObject, plain} from './json.js';

const leading = ['id', 'name', 'email', 'group'], times = ['created', 'updated'];
const maxOffered = 200, maxSuggested = 3, maxSuggestedLength = 24;

export const isTime = column => times.includes(column);

// titleOf omits "attributes.", unless the rest could be taken for a field.
export const titleOf = column => {
  const rest = column.replace(/^attributes\./, '');
  return leading.includes(rest) || isTime(rest) ? column : rest;
};

export const pathOf = (parent, key) => `${parent}.${/^[A-Za-z_]\w*$/.test(key) ? key : JSON.stringify(key)}`;

// pathsIn returns a pair of path and value for a tree, and for everything in its nested objects.
const pathsIn = (tree, path = 'attributes') => [[path, tree], ...[...isObject(tree) ? tree : []].flatMap(([key, value]) =>
  pathsIn(value, pathOf(path, key)))];

// attributesOf returns each path that some of the users have with the JSON of its values, the most frequent first.
const attributesOf = users => {
  const values = new Map();
  for (const [path, value] of users.flatMap(user => pathsIn(user.attributes))) {
    if (!isObject(value)) values.set(path, [...values.get(path) ?? [], format(value)]);
  }
  return [...values].sort(([, a], [, b]) => b.length - a.length);
};

// suggestedColumns adds attributes with short values that repeat, such as a plan or a role, preferably ones that tell
// users apart. Hashes and other secrets do not repeat, so they are not put on the screen unasked.
export const suggestedColumns = users => {
  const distinct = values => new Set(values).size;
  const fitting = attributesOf(users)
    .filter(([, values]) => distinct(values) <= values.length / 2 && values.every(v => v.length <= maxSuggestedLength))
    .sort(([, a], [, b]) => (distinct(b) > 1) - (distinct(a) > 1));
  return [...leading, ...fitting.slice(0, maxSuggested).map(([path]) => path).sort(), 'created'];
};

// A text in quotes is matched too, so that a path inside it is skipped.
const pathOrText = /\battributes((?:\.(?:"(?:\\.|[^"\\])*"|[^\s.,"()<>=!:]+))+)|"(?:\\.|[^"\\])*"|(?<!\w)'[^']*'/g;
const pathKey = /"(?:\\.|[^"\\])*"|[^."]+/g;

// withFiltered adds the public attributes that a valid filter names, which show why each user was selected. A path
// into an array shows the whole array.
export const withFiltered = (columns, filter, users, privateKeys) => {
  const values = users.flatMap(user => pathsIn(user.attributes));
  const arrays = new Set(values.filter(([, tree]) => Array.isArray(tree)).map(([path]) => path));
  const named = [...filter.matchAll(pathOrText)]
    .map(([, path]) => path?.match(pathKey).map(key => key.startsWith('"') ? plain(key) : key))
    .filter(keys => keys && !privateKeys.includes(keys[0]))
    .map(keys => keys.reduce((path, key) => arrays.has(path) ? path : pathOf(path, key), 'attributes'));
  return [...new Set([...columns.filter(column => !isTime(column)), ...named, ...columns])];
};

// offeredColumns returns the columns to choose from, in the order of the table.
export const offeredColumns = (users, chosen) => {
  const paths = [...attributesOf(users).slice(0, maxOffered).map(([path]) => path), ...chosen.filter(c => !isTime(c))];
  return [...new Set([...leading, ...paths.sort(), ...times])];
};

// A string keeps its quotes if it could be taken for another value, since a filter tells 12 from "12".
const ambiguous = /^(-?\d+(\.\d+)?([eE][+-]?\d+)?|true|false|null|–|)$|^["[{\s]|\s$/;
const textOf = tree => {
  const isString = typeof tree === 'string' && tree.startsWith('"');
  return isString && !ambiguous.test(plain(tree)) ? plain(tree) : format(tree);
};
const absent = () => make('span', {class: 'absent'}, '–');

// showValue returns the contents of a cell for an attribute.
const showValue = tree => {
  if (tree === undefined || tree.size === 0) return [absent()];
  if (Array.isArray(tree) && tree.length > 0) return tree.map(member => make('span', {class: 'tag'}, textOf(member)));
  return [['true', 'false', 'null'].includes(tree) ? make('span', {class: 'tag ' + tree}, tree) : textOf(tree)];
};

// cellsOf creates a user's cells. Times are in UTC, which is how a filter reads a date.
export const cellsOf = (user, columns) => {
  const attributes = new Map(pathsIn(user.attributes));
  return columns.map(column => {
    const cell = (kind, title, ...contents) => make('td', {class: kind, title, 'data-field': titleOf(column)}, ...contents);
    if (leading.includes(column)) return cell('text', user[column], user[column]);
    if (isTime(column)) {
      const time = user[column];
      return cell('time', time ?? 'unknown', time ? make('time', {datetime: time}, time.slice(0, 16).replace('T', ' ')) : absent());
    }
    const tree = attributes.get(column);
    return cell('text', tree === undefined ? 'not set' : textOf(tree), ...showValue(tree));
  });
};
