// The console displays the stream from /status/events, and edits users through the public REST API. It has no build step
// and no external dependencies. To prevent script injection, all text is inserted as text, never as HTML.

const $ = id => document.getElementById(id);

// urlOf resolves a path against the page's URL without its credentials, because fetch rejects a URL that contains any.
const urlOf = path => new URL(path, location.origin + location.pathname).href;

// make creates an HTML element.
const make = (name, attributes = {}, ...children) => {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith('on')) element.addEventListener(key.slice(2), value);
    else if (key === 'hue') element.style.setProperty('--hue', value);
    else element.setAttribute(key, value);
  }
  element.append(...children);
  return element;
};

// draw creates an SVG element.
const draw = (name, attributes, ...children) => {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [key, value] of Object.entries(attributes)) {
    if (key === 'hue') element.style.setProperty('--hue', value);
    else element.setAttribute(key, value);
  }
  element.append(...children);
  return element;
};

// withCode returns the parts of a message, with the commands that it quotes in backticks as code.
const withCode = text => text.split('`').map((part, i) => i % 2 ? make('code', {}, part) : part);

// fill replaces an element's children, unless the data that they are rendered from has not changed.
const shown = new Map();
const fill = (id, from, children) => {
  const key = JSON.stringify(from);
  if (shown.get(id) === key) return;
  shown.set(id, key);
  $(id).replaceChildren(...children());
};

const integer = new Intl.NumberFormat('en', {maximumFractionDigits: 0});
const short = new Intl.NumberFormat('en', {notation: 'compact', maximumFractionDigits: 1});
const percent = new Intl.NumberFormat('en', {style: 'percent'});
const count = (n, what) => `${integer.format(n)} ${what}${n === 1 ? '' : 's'}`;
const clock = at => new Date(at).toLocaleTimeString('en-GB');
const gib = bytes => `${(bytes / 2 ** 30).toFixed(1)} GiB`;
const millis = seconds => seconds === 0 ? '–' : seconds < 0.01 ? `${(seconds * 1000).toFixed(1)} ms`
  : `${Math.round(seconds * 1000)} ms`;
const unserved = s => !s.served && !s.moving; // ignore the brief gap while leadership moves
const witnessed = s => Boolean(s.witness) && !s.noTakeover;

// hueOf returns the hue of node i. It differs from those of the node's neighbours, and from the colours of alarms.
const hueOf = i => 150 + (0.43 + i * 0.618) % 1 * 180;

// ---- cluster status ----------------------------------------------------------------------------------------------

// replicationOf describes where a shard's writes are stored.
const replicationOf = s => {
  const since = s.since ? ` since ${new Date(s.since).toLocaleString('en-GB')}` : '';
  if (s.inSync) return 'in sync';
  if (s.witness) return `witnessed by ${s.witness}${since}${s.noTakeover ? `; ${s.backup} cannot take over: ${s.noTakeover}` : ''}`;
  return s.replication === 'alone' ? `alone${since}${s.whyAlone ? ': ' + s.whyAlone : ''}` : 'out of sync';
};

const healthLabels = {well: 'Healthy', degraded: 'Degraded: all users are available', down: 'Down: some users are unavailable'};

const showHealth = o => {
  if ($('health').textContent !== healthLabels[o.health]) $('health').textContent = healthLabels[o.health];
  $('health').dataset.health = o.health;
  $('wrong').hidden = o.wrong.length === 0;
  $('wrong').dataset.severity = o.health;
  fill('worst', o.wrong, () => [count(o.wrong.length, 'problem'), make('span', {}, `: ${o.wrong[0]?.what ?? ''}`)]);
  fill('findings', o.wrong, () => o.wrong.map(w => make('li', {}, w.what, make('span', {}, ...withCode('To do: ' + w.action)))));
  $('build').textContent = 'gateway ' + o.build;
};

const showHints = ({hints = []}) => {
  $('hints').hidden = hints.length === 0;
  fill('hints', hints, () => hints.map(hint => make('p', {}, ...withCode(hint))));
};

const showFigures = o => {
  const rate = o.operations.reduce((sum, r) => sum + r.perSecond, 0);
  const counted = o.shards.filter(s => s.served && !s.usersUnknown);
  const users = counted.reduce((sum, s) => sum + s.users, 0);
  const usersLabel = (users === 1 ? 'user' : 'users') + (counted.length < o.shards.length ? ` in ${counted.length} of ${o.shards.length} shards` : '');
  const slowest = Math.max(0, ...o.operations.map(r => r.p99));
  const inSync = o.shards.filter(s => s.inSync && !unserved(s)).length;
  const covered = o.shards.filter(s => witnessed(s) && !unserved(s)).length;
  const inSyncLabel = 'shards with two replicas' + (covered > 0 ? `; ${covered} more with a witness` : '');
  const figures = [[short.format(users), usersLabel], [short.format(rate), 'requests per second'],
    [millis(slowest), 'latency, 99th percentile'], [`${inSync} of ${o.shards.length}`, inSyncLabel]];
  fill('figures', figures, () => figures.map(([n, what]) => make('div', {}, make('b', {}, n), make('span', {}, what))));
};

const radius = 118;
const at = (angle, r = radius) => [r * Math.sin(angle), -r * Math.cos(angle)];

const innerRadius = 68;
const holds = (s, ...names) => names.includes(s.leader) && names.includes(s.backup);

// ringOrder returns the names of all nodes in the order in which they are drawn. A leaving node is missing from o.ring,
// so it is drawn between the two nodes with which it shares the most shards. It stays there while its shards move away.
let drawnOrder = [];
const ringOrder = o => {
  const names = o.nodes.map(n => n.name), order = (o.ring ?? names).filter(name => names.includes(name));
  for (const name of names.filter(name => !order.includes(name))) {
    const before = drawnOrder.includes(name) ? order.indexOf(drawnOrder.at(drawnOrder.indexOf(name) - 1)) : -1;
    const fits = order.map((a, i) => o.shards.filter(s => holds(s, name, a) || holds(s, name, order[(i + 1) % order.length])).length);
    order.splice((before >= 0 ? before : fits.indexOf(Math.max(...fits))) + 1, 0, name);
  }
  return drawnOrder = order;
};

// arc draws the part of a circle that shows a progress from 0 to 1.
const arc = (kind, x, y, r, done) => draw('circle', {class: kind, cx: x, cy: y, r,
  'stroke-dasharray': `${2 * Math.PI * r * done} ${2 * Math.PI * r}`, transform: `rotate(-90 ${x} ${y})`});

// placeShards returns the position of each shard: between the two nodes that hold it, nearer to its leader. While nodes
// are being changed, the two may not be neighbours; such shards are on an inner circle.
const placeShards = (o, order, scale) => {
  const step = 2 * Math.PI / order.length;
  const changing = name => o.nodes.some(n => n.name === name && n.membership);
  return order.flatMap((a, i) => order.slice(i + 1).flatMap((b, k) => {
    const gap = k + 1, half = order.length / 2;
    const forward = gap < half || gap === half && order.slice(i + 1, i + gap).some(changing);
    const [start, span, end] = forward ? [i, gap, b] : [i + gap, order.length - gap, a];
    const between = o.shards.filter(s => holds(s, a, b)).sort((s, t) => (s.leader === end) - (t.leader === end));
    const r = span === 1 ? radius : innerRadius;
    const room = span === 1 ? step - 2 * Math.min(0.42, 0.3 * scale) : Math.min(step, between.length * 0.22);
    return between.map((s, place) => {
      const [x, y] = at((start + span / 2) * step + ((place + 0.5) / between.length - 0.5) * room, r);
      return {s, x, y, size: Math.min(7, r * room / between.length / 2)};
    });
  }));
};

// showRing draws the nodes on a circle, the shards between them, and a line from a moving shard to its new node.
const showRing = o => {
  const order = ringOrder(o), names = o.nodes.map(n => n.name), step = 2 * Math.PI / order.length;
  const move = o.nodeOperation?.moves.find(m => m.phase);
  const from = [order, move, o.nodes.map(n => [n.name, n.state, n.membership, n.repair.done]),
    o.shards.map(s => [s.leader, s.backup, replicationOf(s), unserved(s)])];
  fill('ring', from, () => {
    const scale = Math.min(1, 6.5 / order.length), places = placeShards(o, order, scale);
    const dots = places.map(({s, x, y, size}) => {
      const role = unserved(s) ? 'unserved' : s.inSync ? '' : witnessed(s) ? 'witnessed' : 'alone';
      return draw('circle', {class: 'shard ' + role, cx: x, cy: y, r: size, hue: hueOf(names.indexOf(s.leader))},
        draw('title', {}, `shard ${s.shard}: led by ${s.leader}, backed by ${s.backup}, ${replicationOf(s)}`));
    });
    const moving = places.filter(p => p.s.shard === move?.shard && order.includes(move.to)).flatMap(({x, y, size}) => {
      const [x2, y2] = at(order.indexOf(move.to) * step);
      return [draw('line', {class: 'move', x1: x, y1: y, x2, y2}), draw('circle', {class: 'track moving', cx: x, cy: y, r: size + 3}),
        arc('moved', x, y, size + 3, move.done)];
    });
    const nodes = o.nodes.map((n, i) => {
      const [x, y] = at(order.indexOf(n.name) * step), leads = o.shards.filter(s => s.leader === n.name).length;
      const repair = n.repair.shards === 0 || n.repair.done === 0 ? [] : [arc('repair', 0, 0, 33, n.repair.done)];
      return draw('g', {transform: `translate(${x} ${y}) scale(${scale})`}, draw('title', {}, n.name),
        draw('circle', {class: `node ${n.state} ${n.membership ?? ''}`, r: 27, hue: hueOf(i)}), ...repair,
        draw('text', {y: 1}, n.name), draw('text', {y: 14, class: 'soft'}, n.state === 'dead' ? 'dead' : n.membership ?? leads));
    });
    const unsafe = o.shards.filter(s => !s.inSync || unserved(s)).length;
    return [draw('circle', {class: 'track', r: radius}), ...moving, ...dots, ...nodes,
      draw('text', {y: 6, class: 'big'}, unsafe === 0 ? '✓' : unsafe),
      draw('text', {y: 26, class: 'soft'}, unsafe === 0 ? 'all in sync' : 'without two replicas')];
  });
};

// bar creates a progress bar under its label.
const bar = (label, attributes) => make('label', {}, label, make('progress', attributes));

const timeLeft = seconds => seconds < 90 ? `${Math.max(1, Math.ceil(seconds))} s` : `${Math.round(seconds / 60)} min`;

// showResize describes the operation that adds, drains or replaces a node, if one is running.
const showResize = ({nodeOperation: op}) => {
  $('resize').hidden = !op;
  fill('resize', op ?? null, () => {
    if (!op) return [];
    const each = (verb, ...names) => names.flat().filter(Boolean).map(name => `${name} is ${verb}`);
    const what = [...each('joining', op.joining, op.alsoJoining), ...each('leaving', op.leaving, op.alsoLeaving)].join(', ') || 'Rebalancing';
    const total = op.movesDone + op.movesLeft, move = op.moves.find(m => m.phase);
    const repairs = op.repairs > 0 ? `, ${op.repairs} under repair` : '', left = op.stalled ? '' : `, about ${timeLeft(op.secondsLeft)} left`;
    const notes = [move && `Shard ${move.shard} from ${move.from} to ${move.to}: ${move.phase}, ${percent.format(move.done)}`,
      op.waiting && `Waiting: ${op.waiting}`].filter(Boolean);
    return [bar(`${op.cancelled ? 'Cancelled: ' : ''}${what} · ${op.movesDone} of ${count(total, 'replica')} moved${repairs}${left}`,
      {value: Math.max(0, op.movesDone - op.repairs + (move?.done ?? 0)) / Math.max(1, total)}),
    ...notes.map(note => make('p', {}, note)), ...op.stalled ? [make('p', {class: 'stalled'}, `Stalled: ${op.stalled}`)] : [],
    ...op.action ? [make('p', {}, `To do: ${op.action}`)] : []];
  });
};

const diskUsed = disk => disk.size ? Math.round(100 * (1 - disk.free / disk.size)) / 100 : 0;
const witnessedBy = (o, n) => o.shards.filter(s => s.witness === n.name).length;
const showNodes = o => fill('nodes', o.nodes.map(n => ({...n, witnessed: witnessedBy(o, n),
  disk: [n.disk.state, diskUsed(n.disk), gib(n.disk.free)]})), () =>
  o.nodes.map((n, i) => {
    const node = make('article', {class: 'node', hue: hueOf(i), 'aria-label': n.name},
      make('h3', {}, n.name, ...n.membership ? [make('small', {}, n.membership)] : []), make('span', {class: 'state ' + n.state}, n.state),
      make('p', {}, ['dead', 'standby'].includes(n.state) ? n.reason : `leads ${n.leads}, backs ${n.backs} · disk ${n.disk.state || 'unknown'}`));
    if (witnessedBy(o, n) > 0) node.append(make('p', {}, `witness of ${count(witnessedBy(o, n), 'shard')}`));
    if (n.state !== 'dead' && n.disk.size) {
      const used = diskUsed(n.disk);
      node.append(bar(`Disk space: ${percent.format(used)} used, ${gib(n.disk.free)} free`, {value: used}));
    }
    if (n.repair.shards > 0) {
      const left = n.repair.secondsLeft > 0 ? `, ${Math.ceil(n.repair.secondsLeft)} s left` : '';
      const what = n.state === 'dead' ? 'waiting for this node' : 'catching up';
      node.append(bar(`Repair: ${percent.format(n.repair.done)} done · ${count(n.repair.shards, 'shard')} ${what}, `
        + `${count(n.repair.toGo, 'write')} to go${left}`, {class: 'repairing', value: n.repair.done}));
    }
    return node;
  }));

// line draws a sparkline of a rate over the last 2 minutes, with the latest value on the right.
const line = values => {
  const peak = Math.max(1, ...values), first = (240 - values.length) * 100 / 239;
  const points = values.map((v, i) => `${first + i * 100 / 239},${25 - 22 * v / peak}`).join('L');
  return draw('svg', {class: 'line', viewBox: '0 0 100 26', preserveAspectRatio: 'none', 'aria-hidden': true},
    draw('path', {class: 'area', d: `M${first},26L${points}L100,26Z`}), draw('path', {d: 'M' + points}));
};

const history = new Map(); // the recent rates of each operation, oldest first
const operationRow = r => {
  const values = [...history.get(r.operation) ?? [], r.perSecond].slice(-240);
  history.set(r.operation, values);
  const time = seconds => make('td', {class: 'number' + (seconds > 0.25 ? ' late' : '')}, millis(seconds));
  return make('tr', {class: r.perSecond ? '' : 'idle'}, make('td', {}, r.operation), make('td', {}, line(values)),
    make('td', {class: 'number'}, r.perSecond ? short.format(r.perSecond) : '–'), time(r.p50), time(r.p95), time(r.p99));
};

// showOperations omits the operations that have had no request since the gateway started.
const showOperations = o => $('operations').replaceChildren(...o.operations.filter(r => r.requests !== 0).map(operationRow));

const changeLabels = {
  takeover: (c, n) => `${c.leader} took ${n} over from ${c.backup}`,
  went_alone: (c, n) => `${c.leader} continues without ${c.backup}: ${n}`,
  back_in_sync: (c, n) => `${c.backup} is in sync with ${c.leader} again: ${n}`,
  handed_over: (c, n) => `${c.backup} handed ${n} over to ${c.leader}`,
  handed_back: (c, n) => `${c.backup} handed ${n} back to ${c.leader}`,
  renewed: (c, n) => `${c.leader} leads ${n} in a new epoch`,
  moved: (c, n) => `${n} moved, now on ${c.leader} and ${c.backup}`,
};
const showChanges = o => fill('changes', o.changes, () => o.changes.length === 0 ? [make('li', {}, 'None since the gateway started')]
  : o.changes.map(c => make('li', {class: c.reason}, changeLabels[c.reason](c, count(c.shards.length, 'shard')),
    make('time', {datetime: c.at}, clock(c.at)))));

const showShards = o => fill('shards', o.shards, () => o.shards.map(s => make('tr', {},
  ...[s.shard, s.leader, s.backup, unserved(s) ? 'not served' : s.inSync ? 'two' : 'one', s.epoch, s.lsn, s.lag, s.usersUnknown ? 'unknown' : s.users,
    replicationOf(s), s.reason ?? '']
    .map((v, i) => make('td', {class: [0, 4, 5, 6, 7].includes(i) ? 'number' : i === 8 ? 'wrap' : 'text'}, typeof v === 'number' ? integer.format(v) : v)))));

const constraintLabels = {
  checking: c => `${c.afterLoss ? 'being rebuilt and checked after a loss' : 'being checked'}, ${percent.format(c.done)} done`,
  conflicts: c => `not verified, ${count(c.conflicts, 'conflict')}`,
  dropping: () => 'being dropped',
};
const showConstraints = ({unique = []}) => {
  const text = unique.map(c => `${c.field} (${constraintLabels[c.state]?.(c) ?? c.state})`).join(', ');
  fill('unique', text, () => text ? ['Unique: ' + text] : []);
};

let shownAt = '';
const showOverview = o => {
  showHealth(o);
  if (o.at === shownAt) return; // a new stream can repeat the last overview
  shownAt = o.at;
  for (const show of [showHints, showFigures, showRing, showResize, showNodes, showOperations, showChanges, showShards, showConstraints]) show(o);
};

const showLost = text => {
  if ($('health').textContent !== text) $('health').textContent = text;
  $('health').dataset.health = 'lost';
};

// ---- the status stream -------------------------------------------------------------------------------------------

// A browser opens at most six HTTP/1 connections to a host, so all tabs share one stream. The tab that connected last
// owns the stream, and broadcasts each event ("news") to the other tabs. A tab takes over the stream when it becomes
// visible, or when no news has arrived for too long.

const tabs = new BroadcastChannel(urlOf('status/events'));
const retryMillis = 1000, silenceMillis = 10000;
const notResponding = 'The gateway is not responding; reconnecting';
let stream = null, overdue = 0; // this tab's stream, if it owns one; the timer that reconnects if no news arrives

// receive handles news from the tab that owns the stream. The news is a new overview, or says that the connection was
// lost, the token was rejected, or the owner has left. News with none of these means that a tab is connecting.
const receive = ({overview, lost, rejected, left}) => {
  clearTimeout(overdue);
  if (rejected) return showLost('The gateway rejected the token; reload the page');

  // The random delay makes one tab reconnect first. Its news then resets the timers of the other tabs.
  overdue = setTimeout(() => {
    if (!left) showLost(notResponding);
    connect();
  }, (lost || left ? retryMillis : silenceMillis) + Math.random() * retryMillis);
  if (lost) showLost(notResponding);
  if (!overview) return;
  if (pageFailed && overview.health !== 'down' && overview.health !== $('health').dataset.health) showPage(offset);
  showOverview(overview);
};

const disconnect = () => {
  stream?.controller.abort();
  stream = null;
};

// overviews yields the server-sent events of a response. The console does not use EventSource, which cannot distinguish
// a proxy's 502 from a rejected token.
async function* overviews(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '', chunk; !(chunk = await reader.read()).done;) {
    const events = (rest + chunk.value).split('\n\n');
    rest = events.pop();
    yield* events.map(event => JSON.parse(event.slice('data: '.length)));
  }
}

const connect = async () => {
  disconnect();
  const own = stream = {since: Date.now() + Math.random(), controller: new AbortController()};
  const publish = news => {
    if (stream !== own) return;
    tabs.postMessage({since: own.since, ...news});
    receive(news);
  };

  publish({});
  let response;
  try {
    response = await fetch(urlOf('status/events'), {cache: 'no-store', signal: own.controller.signal});
    if (response.ok) for await (const overview of overviews(response)) publish({overview});
    else await response.text(); // frees the connection for the next attempt
  } catch (e) {
    if (stream === own) console.warn(e);
  }
  publish([401, 403].includes(response?.status) ? {rejected: true} : {lost: true});
  if (stream === own) disconnect();
};

// leave gives up the stream before the browser closes or suspends this tab.
const leave = () => {
  if (!stream) return;
  tabs.postMessage({since: stream.since, left: true});
  disconnect();
  receive({left: true}); // in case this tab is resumed
};

tabs.onmessage = ({data: news}) => {
  if (stream && stream.since > news.since) return;
  disconnect();
  receive(news);
};
addEventListener('pagehide', leave);
document.addEventListener('freeze', leave);
document.addEventListener('visibilitychange', () => { if (!document.hidden && !stream) connect(); });
connect();

// ---- exact JSON --------------------------------------------------------------------------------------------------

// JSON.parse rounds 12345678901234567890, turns 1.0 into 1, and reorders keys that look like integers. Users are
// therefore held as trees, in which an object is a Map, an array is an Array, and any other value is its JSON text.

const jsonTokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s"{}[\],:]+/g;
const isObject = tree => tree instanceof Map;

// parse returns the tree of a JSON text. It throws if the text is malformed or repeats a key.
const parse = text => {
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
const format = (tree, margin = '') => {
  if (typeof tree === 'string') return tree;
  const inner = margin && margin + '  ', [start, end] = isObject(tree) ? '{}' : '[]';
  const members = [...tree.entries()].map(([key, value]) =>
    inner + (isObject(tree) ? JSON.stringify(key) + (margin ? ': ' : ':') : '') + format(value, inner));
  return start + members.join(',') + (members.length > 0 ? margin : '') + end;
};

// patchBetween returns the smallest merge patch (RFC 7396) that turns one object into another. It throws if there is
// none, and then names the key, starting from place.
const patchBetween = (from, to, place) => {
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
const merged = (tree, patch) => {
  if (!isObject(patch)) return patch;
  const result = new Map(isObject(tree) ? tree : []);
  for (const [key, change] of patch) {
    if (change === 'null') result.delete(key);
    else result.set(key, merged(result.get(key), change));
  }
  return result;
};

// plain converts a tree that has no large numbers to an ordinary value.
const plain = tree => tree && JSON.parse(format(tree));

// ---- users -------------------------------------------------------------------------------------------------------

// userOf converts the tree of a user. The group stays text and the attributes a tree. In the feed, a deleted user has
// only an id.
const userOf = tree => ({id: plain(tree.get('id')), name: plain(tree.get('name')) ?? '', email: plain(tree.get('email')) ?? '',
  group: tree.get('group') ?? '', attributes: tree.get('attributes') ?? new Map(), ...plain(tree.get('meta'))});

// failure returns the error for a problem response.
const failure = problem => Object.assign(
  new Error([problem.detail, ...(problem.errors ?? []).map(e => `${e.field}: ${e.detail}`)].join('; ')),
  {status: problem.status, field: problem.code === 'exists' ? 'id' : problem.errors?.[0]?.field});

// request calls the REST API, and throws on an error response. The Tandem-Page header proves to the gateway that the
// request is not from another site, even if a proxy has replaced the Host header.
const request = async (method, path, {body, headers, signal} = {}) => {
  const unanswered = () => { throw new Error('The gateway is not responding'); };
  const response = await fetch(urlOf('api/user/' + path), {method, body, signal, cache: 'no-store',
    headers: {'Tandem-Page': 'console', ...body && {'Content-Type': 'application/json'}, ...headers}}).catch(unanswered);
  const text = await response.text().catch(unanswered);
  if (response.ok) return {body: text ? parse(text) : null, headers: response.headers};
  if (!response.headers.get('Content-Type')?.startsWith('application/problem+json')) {
    throw new Error(`A proxy responded ${response.status} ${response.statusText}`);
  }
  throw Object.assign(failure(JSON.parse(text)), {retryAfter: response.headers.get('Retry-After')});
};
const showMessage = text => { $('said').textContent = text; };

// queryOf encodes pairs of name and value. URLSearchParams would encode a space as +, which the gateway reads as a plus.
const queryOf = pairs => '?' + [...pairs, ['include', 'meta']].map(pair => pair.map(encodeURIComponent).join('=')).join('&');

// readList returns a page of users, with its total and the query of the next page if it has them.
const readList = async (query, signal) => {
  const {body, headers} = await request('GET', query, {signal});
  return {users: body.map(userOf), total: Number(headers.get('X-Total-Count')),
    next: headers.get('Link')?.match(/<[^>?]*(\?[^>]*)>; rel="next"/)?.[1]};
};

// readUser takes the ETag from the body, because a proxy that compresses a response marks the header's as weak, which
// If-Match would never accept.
const readUser = async id => {
  const [user] = (await readList(queryOf([['id', id]]))).users;
  if (!user) throw new Error(`user ${id} not found`);
  return user;
};

// Migrated users can have these ids, which do not work in a path.
const legacyIDs = ['.', '..', 'changes'];

const deleteUser = async id => {
  if (!legacyIDs.includes(id)) return request('DELETE', encodeURIComponent(id));
  const {body} = await request('POST', 'batch',
    {body: JSON.stringify({op: 'delete', user: {id}}), headers: {'Content-Type': 'application/x-ndjson'}});
  if (body.has('problem')) throw failure(plain(body.get('problem')));
};

// userCells creates the cells for the fields of a user.
const userCells = u => {
  const text = (field, value) => make('td', {class: 'text', title: value, 'data-field': field}, value);
  return [text('id', u.id), text('name', u.name), text('email', u.email), make('td', {class: 'number', 'data-field': 'group'}, u.group),
    text('attributes', u.attributes.size > 0 ? format(u.attributes) : '')];
};

// timeCell shows a time in UTC, which is how a filter reads a date.
const timeCell = (field, time) => make('td', {class: 'time', title: time ?? 'unknown', 'data-field': field},
  time ? make('time', {datetime: time}, time.slice(0, 16).replace('T', ' ')) : '–');

const rowOf = u => make('tr', {'data-id': u.id}, ...userCells(u), timeCell('created', u.created), timeCell('updated', u.updated),
  make('td', {class: 'number'}, make('button', {type: 'button', 'aria-label': `Change ${u.id}`, onclick: () => change(u.id)}, 'Change'),
    make('button', {type: 'button', 'aria-label': `Delete ${u.id}`, onclick: () => remove(u)}, 'Delete')));

// showUsers keeps the rows that are shown already, so that a click or the focus survives the arrival of more results.
let shownUsers = [];
const showUsers = users => {
  const isLonger = shownUsers.every((u, i) => u === users[i]);
  if (isLonger) $('list').append(...users.slice(shownUsers.length).map(rowOf));
  else $('list').replaceChildren(...users.map(rowOf));
  shownUsers = users;
};

// ---- finding users -----------------------------------------------------------------------------------------------

// A search is one of two kinds. A list is paged by offset, and needs an index for its filters. A scan follows the
// gateway's cursor: it has the users that it has `found`, and the query of its `next` request until it has finished.
// Either kind may also look for the user with an `id`.

const pageSize = 10, scanLimit = 50, scanAttempts = 4;
let search = {filters: [], scope: ''};
let offset = 0, pageFailed = false;
let turn = new AbortController(); // of the latest request to show users

// nextTurn cancels the requests for the users that were to be shown, so that a slow response cannot replace a later one.
const nextTurn = () => {
  turn.abort();
  turn = new AbortController();
  pageFailed = false;
  $('scan').hidden = true;
  return turn.signal;
};

// A filter is written as in the API, name=value. Double quotes enclose spaces, and "" inside them is one quote.
const quoted = '"(?:[^"]|"")*"';
const filterPattern = new RegExp(String.raw`(?:^|\s+)(?:attributes\.(${quoted}|[^\s=]*)|` +
  String.raw`(q|email|group|created_after|created_before|updated_after))=(${quoted}(?!\S)|\S*)`, 'g');
const unquote = text => new RegExp(`^${quoted}$`).test(text) ? text.slice(1, -1).replaceAll('""', '"') : text;

const scopes = {q: 'with “$” in the name or email', email: 'with the email $', group: 'in group $',
  created_after: 'created after $', created_before: 'created before $', updated_after: 'updated after $'};

// searchWith returns a search for the users that match all filters, which are pairs of name and value.
const searchWith = (filters, more) => {
  const scope = filters.map(([name, value]) => ' ' + (scopes[name]?.replace('$', () => value) ?? `with ${name} = ${value}`)).join(',');
  const isList = filters.every(([name]) => name === 'email' || name === 'group');
  return {filters, scope, ...more, ...!isList && {found: [], next: queryOf([...filters, ['limit', scanLimit], ['after', '']])}};
};

// searchFor interprets the text in the search box. Whatever is not a filter is searched for in names and emails. On its
// own, a word may also be an id, a number is a group or an id, and a whole email is first looked up, which needs its
// index or its unique constraint.
const searchFor = text => {
  if (text.startsWith('email:')) return searchWith([['email', text.slice('email:'.length)]]);

  const filters = [...text.matchAll(filterPattern)].map(([, key, name, value]) => [name ?? 'attributes.' + unquote(key), unquote(value)]);
  const words = text.replace(filterPattern, '').trim(), byText = words ? [['q', unquote(words)]] : [];
  const hint = /^[^\s=]+=\S*$/.test(words) ? `To search an attribute, write \`attributes.${words}\`.` : '';
  if (filters.length > 0 || !words) return searchWith([...byText, ...filters], {hint});

  if (/^-?\d+$/.test(words) && BigInt.asIntN(64, BigInt(words)) === BigInt(words)) {
    return searchWith([['group', BigInt(words)]], {id: words});
  }
  if (/^[^@"]+@[^@]+\.[^@]+$/.test(words)) return searchWith([['email', words]], {otherwise: searchWith(byText)});
  return searchWith(byText, {hint, id: /^[\w.~-]{1,128}$/.test(words) && words !== 'count' ? words : ''});
};

const explain = text => $('said').replaceChildren(...withCode(text));
const sentence = error => error.message.replace(/^./, first => first.toUpperCase());
const firstRowNote = id => `The first row is the user with the id ${id}.`;

const showPager = (text, hasNext) => {
  $('page').textContent = text;
  $('before').disabled = offset === 0;
  $('after').disabled = !hasNext;
};
const range = rows => `${integer.format(offset + 1)} to ${integer.format(offset + rows)}`;
const lastOffset = total => Math.max(0, Math.ceil(total / pageSize) - 1) * pageSize;

// showList shows a page of a list. In a search for a number, the first page also shows the user with that id, above the
// users of that group.
const showList = async (to, signal) => {
  const {id, filters, scope, otherwise} = search;
  const results = await Promise.allSettled([readList(queryOf([...filters, ['offset', to], ['limit', pageSize]]), signal),
    id && to === 0 ? readList(queryOf([['id', id]]), signal) : {users: []}]);
  if (signal.aborted) return;
  const page = results[0].value, named = results[1].value?.users ?? [], error = results.find(r => r.reason)?.reason;
  const notes = named.map(u => firstRowNote(u.id));

  if (otherwise && !page?.total) { // the email is only a part of one, or the index cannot tell
    search = otherwise;
    return showPage(0);
  }
  if (page) {
    if (to > 0 && to >= page.total) return showPage(lastOffset(page.total)); // after deletes
    offset = to;
    showUsers([...named, ...page.users.filter(u => u.id !== named[0]?.id)]);
    showPager(page.total === 0 ? `no users${scope || ' yet'}` : `${range(page.users.length)} of ${integer.format(page.total)}${scope}`,
      to + pageSize < page.total);
  } else if (filters.length > 0 && to === 0) {
    offset = 0;
    showUsers(named);
    showPager('', false);
    if (id && results[1].value && named.length === 0) notes.push(`No user has the id ${id}.`);
  }

  pageFailed = Boolean(error);
  if (error) notes.push(sentence(error));
  if (notes.length > 0) explain(notes.join(' '));
};

// scanStates has the label of each state of a scan, and the action that its button offers.
const scanStates = {searching: ['Searching …', 'Stop'], finished: ['Search finished'],
  paused: ['More users match; the search continues as you turn the pages'],
  stopped: ['Search stopped before the end', 'Continue'], failed: ['Search failed before the end', 'Try again']};

// showFound shows the current page of what a scan has found, and the state of the scan.
const showFound = state => {
  const {found, next, scope} = search, users = found.slice(offset, offset + pageSize), [label, action = ''] = scanStates[state];
  const total = (next ? 'at least ' : '') + integer.format(found.length);
  showUsers(users);
  showPager(users.length > 0 ? `${range(users.length)} of ${total}${scope}` : next ? '' : `no users${scope}`,
    found.length > offset + pageSize);

  $('scan').hidden = false;
  $('scan').dataset.state = state;
  if ($('scan-state').textContent !== label) $('scan-state').textContent = label;
  if ($('scan-action').textContent !== action) $('scan-action').textContent = action;
  $('scan-action').hidden = !action;
};

// readPatiently is readList, but repeats a request when the gateway asks for that. A scan can take thousands of
// requests, so one rejection should not end it.
const readPatiently = async (query, signal) => {
  for (let attempt = 1; ; attempt++) {
    try {
      return await readList(query, signal);
    } catch (e) {
      if (!e.retryAfter || attempt === scanAttempts) throw e;
      await new Promise(resolve => setTimeout(resolve, 1000 * e.retryAfter));
    }
  }
};

// showScan shows a page of a scan. It continues the scan until it knows whether another page follows. The gateway's
// pages may be empty, so only the absence of a cursor ends it.
const showScan = async (to, signal) => {
  const scan = search;
  offset = to;
  while (scan.next && scan.found.length <= to + pageSize) {
    showFound('searching');
    const page = await readPatiently(scan.id ? queryOf([['id', scan.id]]) : scan.next, signal).catch(error => ({error}));
    if (signal.aborted) return;
    if (page.error) {
      pageFailed = true;
      explain(sentence(page.error));
      return showFound('failed');
    }

    scan.found.push(...page.users.filter(u => u.id !== scan.named));
    if (scan.id) Object.assign(scan, {id: '', named: page.users[0]?.id});
    else scan.next = page.next;
    if (scan.named && to === 0 && scan.found[0]?.id === scan.named) showMessage(firstRowNote(scan.named));
  }

  offset = Math.min(to, lastOffset(scan.found.length)); // after deletes
  showFound(scan.next ? 'paused' : 'finished');
  if (scan.hint && scan.found.length === 0) explain(scan.hint);
};

// showPage shows the page of the current search that starts at the offset `to`.
const showPage = to => {
  if (pageFailed || search.id || search.named) showMessage('');
  return (search.found ? showScan : showList)(to, nextTurn());
};

// showOnly shows a user and a message instead of a page of results.
const showOnly = (user, message) => {
  nextTurn();
  search.found &&= search.found.map(u => u.id === user.id ? user : u);
  showUsers([user]);
  showMessage(message);
  $('page').textContent = '';
  $('before').disabled = $('after').disabled = true;
};

const find = text => {
  search = searchFor(text);
  offset = 0;
  showUsers([]); // if this search fails, the results of the last one must not pass for its own
  showPager('', false);
  showMessage('');
  showPage(0);
};

// addFilter appends a filter to the search box, and selects its example so that typing replaces it.
const addFilter = ({filter, example = new Date().toISOString().slice(0, 10)}) => {
  const box = $('id'), start = `${box.value.trim()} ${filter}`.trimStart();
  box.value = start + example;
  box.focus();
  box.setSelectionRange(start.length, box.value.length);
};

$('find').addEventListener('submit', e => { e.preventDefault(); find($('id').value); });
$('all').addEventListener('click', () => find($('id').value = ''));
$('before').addEventListener('click', () => showPage(Math.max(0, offset - pageSize)));
$('after').addEventListener('click', () => showPage(offset + pageSize));
$('scan-action').addEventListener('click', () => {
  if ($('scan').dataset.state !== 'searching') return showPage(offset);
  nextTurn();
  showFound('stopped');
});
for (const button of $('filters').querySelectorAll('button')) button.addEventListener('click', () => addFilter(button.dataset));
showPage(0);

// ---- editing users -----------------------------------------------------------------------------------------------

const fields = ['name', 'email', 'group'], inputs = $('user').elements;

// refuse shows why the form was not saved: below the field that caused it, or else above the buttons.
const refuse = (text, field = '') => {
  const message = $('refused'), input = inputs.namedItem(field.split('.')[0]);
  for (const other of inputs) {
    other.ariaInvalid = other === input ? 'true' : null;
    if (other === input) other.setAttribute('aria-errormessage', message.id);
    else other.removeAttribute('aria-errormessage');
  }
  (input?.closest('label') ?? $('times')).after(message);
  message.textContent = text;
  input?.focus();
};
let editing = null; // the stored user; null for a new one

// A textarea turns every line end into \n.
const lineEnds = /\r\n?|\n/g;

// typed returns the value of a field in the form, with the line ends that the stored value has.
const typed = field => {
  if (field === 'group') return BigInt(inputs.group.value).toString();
  const ends = editing?.[field].match(lineEnds) ?? ['\n'];
  return inputs[field].value.replace(lineEnds, () => ends.length > 1 ? ends.shift() : ends[0]);
};
const editedFields = () => fields.filter(field => typed(field) !== editing?.[field]);

// editedAttributes returns the attributes to send: all for a new user, and otherwise a patch with only the edits.
const editedAttributes = () => {
  let tree;
  try {
    tree = parse(inputs.attributes.value.trim() ? inputs.attributes.value : '{}');
  } catch (e) { throw new Error(`attributes: ${e.message}`); }
  if (!isObject(tree)) throw new Error('attributes: expected a JSON object, such as {"role": "admin"}');
  return editing ? patchBetween(editing.attributes, tree, 'attributes') : tree;
};

const fitHeight = area => {
  const [least, most] = area === inputs.attributes ? [3, 12] : [1, 6];
  area.rows = Math.max(least, Math.min(most, area.value.split('\n').length));
};
const areas = $('user').querySelectorAll('textarea');

// load fills the form with a stored user, except for the fields to keep, and applies a patch to the attributes.
const load = (user, keep = [], patch = new Map()) => {
  editing = user;
  for (const field of ['id', ...fields]) if (user && !keep.includes(field)) inputs[field].value = user[field];
  const attributes = merged(user?.attributes, patch);
  inputs.attributes.value = attributes.size > 0 ? format(attributes, '\n') : '';
  areas.forEach(fitHeight);

  $('times').hidden = !user;
  for (const time of ['created', 'updated']) $(time).textContent = user?.[time] ?? 'unknown';
};

const change = async id => {
  const user = id ? await readUser(id).catch(e => showMessage(e.message)) : null;
  if (id && !user) return;
  $('user').reset();
  load(user);
  inputs.id.readOnly = Boolean(user);
  $('edit-title').textContent = user ? 'Change user' : 'New user';
  refuse('');
  $('edit').showModal();
};

// save sends the edits. If the user has changed meanwhile, it reloads whatever was not edited, and throws.
const save = async () => {
  const edited = editedFields(), attributes = editedAttributes(), id = inputs.id.value.trim();
  if (edited.length === 0 && attributes.size === 0) return showOnly(editing, `${id} is unchanged`);

  const tree = new Map(id ? [['id', JSON.stringify(id)]] : []);
  for (const field of edited) tree.set(field, field === 'group' ? typed(field) : JSON.stringify(typed(field)));
  if (attributes.size > 0) tree.set('attributes', attributes);
  try {
    const user = userOf((await request(editing ? 'PUT' : 'POST', queryOf([]),
      {body: format(tree), headers: editing && {'If-Match': editing.etag}})).body);
    showOnly(user, `${user.id} saved`);
  } catch (e) {
    if (e.status !== 412) throw e;
    load(await readUser(id), edited, attributes);
    throw new Error('This user was changed meanwhile. What you did not edit is now current; save again to apply your edits.');
  }
};

const saveButton = $('user').querySelector('[type=submit]');
$('user').addEventListener('submit', async e => {
  e.preventDefault();
  refuse('');
  saveButton.disabled = true; // a second click could create a second user
  await save().then(() => $('edit').close(), problem => refuse(problem.message, problem.field));
  saveButton.disabled = false;
});
$('user').querySelector('[value=cancel]').addEventListener('click', () => $('edit').close());

for (const area of areas) {
  area.addEventListener('input', () => fitHeight(area));
  area.addEventListener('keypress', e => {
    if (e.key !== 'Enter' || e.shiftKey || area === inputs.attributes) return;
    e.preventDefault();
    saveButton.click();
  });
}

const remove = u => {
  const dialog = $('remove');
  dialog.querySelector('p').textContent = `${u.id}, ${u.name}`;
  dialog.returnValue = '';
  dialog.onclose = async () => {
    if (dialog.returnValue !== 'delete') return;
    try {
      await deleteUser(u.id);
      search.found &&= search.found.filter(other => other.id !== u.id);
      const refreshed = showPage(offset);
      if (!search.found) await refreshed; // a scan may go on for long
      showMessage(`${u.id} deleted`);
    } catch (e) { showMessage(e.message); }
  };
  dialog.showModal();
};

$('new').addEventListener('click', () => change(''));

// ---- live writes -------------------------------------------------------------------------------------------------

// The console reads the change feed only while the list of live writes is open and the tab is visible. A feed takes one
// of the browser's six connections to the gateway, and counts towards the gateway's limit on feeds.

const shownWrites = 20, redrawMillis = 250;
let feed = null, writes = []; // the AbortController of the open feed; its latest lines about writes, as text, newest last
let redraw = 0;

const showFeedState = text => { if ($('feed-state').textContent !== text) $('feed-state').textContent = text; };

// showWrites parses only the lines that it shows, since thousands can arrive every second.
const showWrites = () => {
  redraw = 0;
  $('writes').replaceChildren(...writes.map(parse).reverse().map(line => {
    const time = plain(line.get('time'));
    return make('tr', {}, make('td', {}, make('time', {datetime: time}, clock(time))), make('td', {}, plain(line.get('op'))),
      ...userCells(userOf(line.get('user'))));
  }));
};

// readFeed shows the writes after the token position.since, and updates that token. It throws when the feed ends.
const readFeed = async (position, signal) => {
  const silent = new AbortController();
  let watchdog = setTimeout(() => silent.abort(), silenceMillis);
  const response = await fetch(urlOf(`api/user/changes?follow=true&since=${position.since}`),
    {cache: 'no-store', signal: AbortSignal.any([signal, silent.signal])});
  if (!response.ok) throw failure(await response.json());

  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '', held = [], chunk; !(chunk = await reader.read()).done;) {
    clearTimeout(watchdog);
    watchdog = setTimeout(() => silent.abort(), silenceMillis);
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop();
    for (const line of lines) {
      if (/^{"op":"(create|update|delete)"/.test(line)) {
        held.push(line); // show it only after the next checkpoint, or a reconnect would show it twice
        continue;
      }
      const {op, token, unavailable, problem} = JSON.parse(line);
      if (op === 'error') throw failure(problem);
      if (op !== 'checkpoint') continue;
      position.since = token;
      if (held.length > 0) redraw ||= setTimeout(showWrites, redrawMillis);
      writes = [...writes, ...held.splice(0)].slice(-shownWrites);
      showFeedState(unavailable ? `Waiting for ${count(unavailable.length, 'shard')} that no node serves`
        : `The last ${shownWrites} writes since this list came into view`);
    }
  }
  throw new Error('the feed ended');
};

const followFeed = async () => {
  feed?.abort();
  feed = null;
  if (!$('feed').open || document.hidden) return;

  const {signal} = feed = new AbortController(), position = {since: 'now'};
  writes = [];
  showWrites();
  showFeedState('Connecting …');
  while (!signal.aborted) {
    const e = await readFeed(position, signal).catch(e => e);
    if (signal.aborted) return;
    if ([401, 403, 501].includes(e.status)) return showFeedState(e.message);
    if (e.status === 410) position.since = 'now';
    showFeedState(e.status === 410 ? 'Some writes were missed; reconnecting' : e.status ? `${e.message}; reconnecting` : notResponding);
    await new Promise(resolve => setTimeout(resolve, retryMillis));
  }
};

$('feed').addEventListener('toggle', followFeed);
document.addEventListener('visibilitychange', followFeed);

// ---- light and dark ----------------------------------------------------------------------------------------------

const theme = localStorage.getItem('theme');
if (theme) document.documentElement.dataset.theme = theme;
$('theme').addEventListener('click', () => {
  const root = document.documentElement, dark = getComputedStyle(root).colorScheme === 'dark';
  root.dataset.theme = dark ? 'light' : 'dark';
  localStorage.setItem('theme', root.dataset.theme);
});
document.addEventListener('keydown', e => {
  if (e.key === '/' && !e.target.closest('input, dialog')) { e.preventDefault(); $('id').focus(); }
});
