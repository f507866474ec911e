// Exact JSON.

// JSON.parse rounds 12345678901234567890, turns 1.0 into 1, and reorders keys that look like integers. Users are
// therefore held as trees, in which an object is a Map, an array is an Array, and any other value is its JSON text.

const jsonTokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s"{}[\],:]+/g;
export const isObject = tree => tree instanceof Map;

// parse returns the tree of a JSON text. It throws if the text is malformed or repeats a key.
export const parse = text => {
  JSON.parse(text); // checks the syntax, so the loop can skip commas and colons
  const open = [{tree: []}];
  for (const [token] of text.matchAll(jsonTokens)) {
    const parent = open.at(-1);
    if (token === '}' || token === ']') {
      open.pop();
    } else if (isObject(parent.tree) && parent.key === undefined) {
      parent.key = JSON.parse(token);
      if (parent.tree.has(parent.key)) throw new Error(`repeated key ${token}`);
    } else {
      const tree = token === '{' ? new Map() : token === '[' ? [] : token[0] === '"' ? JSON.stringify(JSON.parse(token)) : token;
      if (isObject(parent.tree)) parent.tree.set(parent.key, tree);
      else parent.tree.push(tree);
      parent.key = undefined;
      if (typeof tree !== 'string') open.push({tree});
    }
  }
  return open[0].tree[0];
};

// format is the reverse of parse. The text is compact, unless a margin of '\n' asks for one member on each line.
export const format = (tree, margin = '') => {
  if (typeof tree === 'string') return tree;
  const inner = margin && margin + '  ', [start, end] = isObject(tree) ? '{}' : '[]';
  const members = [...tree.entries()].map(([key, value]) =>
    inner + (isObject(tree) ? JSON.stringify(key) + (margin ? ': ' : ':') : '') + format(value, inner));
  return start + members.join(',') + (members.length > 0 ? margin : '') + end;
};

// patchBetween returns the smallest merge patch (RFC 7396) that turns one object into another. It throws if there is
// none, and then names the key, starting from place.
export const patchBetween = (from, to, place) => {
  const patch = new Map([...from.keys()].filter(key => !to.has(key)).map(key => [key, 'null']));
  for (const [key, value] of to) {
    const old = from.get(key);
    if (old !== undefined && format(old) === format(value)) continue;
    if (value === 'null') throw new Error(`${place}.${key}: an update cannot store null; remove the key, or give it a value`);
    const change = isObject(value) ? patchBetween(isObject(old) ? old : new Map(), value, `${place}.${key}`) : value;
    if (!isObject(old) || !isObject(change) || change.size > 0) patch.set(key, change); // else only the order differs
  }
  return patch;
};

// merged returns a tree after a merge patch.
export const merged = (tree, patch) => {
  if (!isObject(patch)) return patch;
  const result = new Map(isObject(tree) ? tree : []);
  for (const [key, change] of patch) {
    if (change === 'null') result.delete(key);
    else result.set(key, merged(result.get(key), change));
  }
  return result;
};

// plain converts a tree that has no large numbers to an ordinary value.
export const plain = tree => tree && JSON.parse(format(tree));
