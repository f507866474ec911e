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
const unavailable = s => !s.served && !s.moving; // ignore the brief gap while leadership moves
const witnessed = s => Boolean(s.witness) && !s.noTakeover;

// hueOf returns the hue of node i. It differs from those of the node's neighbours, and from the colours of alarms.
const hueOf = i => 150 + (0.43 + i * 0.618) % 1 * 180;

// ---- cluster status ----------------------------------------------------------------------------------------------

// copiesOf describes where a shard's writes are stored.
const copiesOf = s => {
  const since = s.since ? ` since ${new Date(s.since).toLocaleString('en-GB')}` : '';
  if (s.inSync) return 'in sync';
  if (s.witness) return `witnessed by ${s.witness}${since}${s.noTakeover ? `; ${s.backup} cannot take over: ${s.noTakeover}` : ''}`;
  return s.replication === 'alone' ? `alone${since}${s.whyAlone ? ': ' + s.whyAlone : ''}` : 'out of sync';
};

const healthLabels = {well: 'Healthy', degraded: 'Degraded: all users are available', down: 'Some users are unavailable'};

const showHealth = o => {
  if ($('health').textContent !== healthLabels[o.health]) $('health').textContent = healthLabels[o.health];
  $('health').dataset.health = o.health;
  $('wrong').hidden = o.wrong.length === 0;
  $('wrong').dataset.severity = o.health;
  fill('wrong', o.wrong, () => [make('ul', {}, ...o.wrong.map(w =>
    make('li', {}, w.what, make('span', {}, 'Action: ' + w.action))))]);
  $('build').textContent = 'gateway ' + o.build;
};

const showFigures = o => {
  const rate = o.operations.reduce((sum, r) => sum + r.perSecond, 0);
  const counted = o.shards.filter(s => s.served && !s.usersUnknown);
  const users = counted.reduce((sum, s) => sum + s.users, 0);
  const usersLabel = counted.length < o.shards.length ? `users in ${counted.length} of ${o.shards.length} shards` : 'users';
  const slowest = Math.max(0, ...o.operations.map(r => r.p99));
  const copied = o.shards.filter(s => s.inSync && !unavailable(s)).length;
  const covered = o.shards.filter(s => witnessed(s) && !unavailable(s)).length;
  const copiedLabel = 'shards with two replicas' + (covered > 0 ? `; ${covered} more with a witness` : '');
  const figures = [[short.format(users), usersLabel], [short.format(rate), 'requests per second'],
    [millis(slowest), 'latency, 99th percentile'], [`${copied} of ${o.shards.length}`, copiedLabel]];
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
    o.shards.map(s => [s.leader, s.backup, copiesOf(s), unavailable(s)])];
  fill('ring', from, () => {
    const scale = Math.min(1, 6.5 / order.length), places = placeShards(o, order, scale);
    const dots = places.map(({s, x, y, size}) => {
      const role = unavailable(s) ? 'unserved' : s.inSync ? '' : witnessed(s) ? 'witnessed' : 'alone';
      return draw('circle', {class: 'shard ' + role, cx: x, cy: y, r: size, hue: hueOf(names.indexOf(s.leader))},
        draw('title', {}, `shard ${s.shard}: led by ${s.leader}, backed by ${s.backup}, ${copiesOf(s)}`));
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
    const unsafe = o.shards.filter(s => !s.inSync || unavailable(s)).length;
    return [draw('circle', {class: 'track', r: radius}), ...moving, ...dots, ...nodes,
      draw('text', {y: 6, class: 'big'}, unsafe === 0 ? '✓' : unsafe),
      draw('text', {y: 26, class: 'soft'}, unsafe === 0 ? 'fully replicated' : 'under-replicated')];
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
    const what = [op.joining && `${op.joining} is joining`, op.leaving && `${op.leaving} is leaving`].filter(Boolean).join(', ');
    const total = op.movesDone + op.movesLeft, move = op.moves.find(m => m.phase);
    const repairs = op.repairs > 0 ? `, ${op.repairs} under repair` : '', left = op.stalled ? '' : `, about ${timeLeft(op.secondsLeft)} left`;
    const notes = [move && `Shard ${move.shard} from ${move.from} to ${move.to}: ${move.phase}, ${percent.format(move.done)}`,
      op.waiting && `Waiting: ${op.waiting}`].filter(Boolean);
    return [bar(`${op.cancelled ? 'Cancelled: ' : ''}${what} · ${op.movesDone} of ${count(total, 'replica')} moved${repairs}${left}`,
      {value: Math.max(0, op.movesDone - op.repairs + (move?.done ?? 0)) / Math.max(1, total)}),
    ...notes.map(note => make('p', {}, note)), ...op.stalled ? [make('p', {class: 'stalled'}, `Stalled: ${op.stalled}`)] : []];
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
        + `${count(n.repair.toGo, 'write')} behind${left}`, {class: 'repairing', value: n.repair.done}));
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
const showOperations = o => $('operations').replaceChildren(...o.operations.map(r => {
  const values = [...history.get(r.operation) ?? [], r.perSecond].slice(-240);
  history.set(r.operation, values);
  const time = seconds => make('td', {class: 'number' + (seconds > 0.25 ? ' late' : '')}, millis(seconds));
  return make('tr', {class: r.perSecond ? '' : 'idle'}, make('td', {}, r.operation), make('td', {}, line(values)),
    make('td', {class: 'number'}, r.perSecond ? short.format(r.perSecond) : '–'), time(r.p50), time(r.p95), time(r.p99));
}));

const changeLabels = {
  takeover: (c, n) => `${c.leader} took over ${n} from ${c.backup}`,
  went_alone: (c, n) => `${c.leader} continued without ${c.backup}: ${n}`,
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
  ...[s.shard, s.leader, s.backup, unavailable(s) ? 'unavailable' : s.inSync ? 'two' : 'one', s.epoch, s.lsn, s.lag, s.usersUnknown ? 'unknown' : s.users,
    copiesOf(s), s.reason ?? '']
    .map((v, i) => make('td', {class: [0, 4, 5, 6, 7].includes(i) ? 'number' : i === 8 ? 'wrap' : 'text'}, typeof v === 'number' ? integer.format(v) : v)))));

let shownAt = '';
const showOverview = o => {
  showHealth(o);
  if (o.at === shownAt) return; // a new stream can repeat the last overview
  shownAt = o.at;
  for (const show of [showFigures, showRing, showResize, showNodes, showOperations, showChanges, showShards]) show(o);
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

// ---- users -------------------------------------------------------------------------------------------------------

const pageSize = 10;
let offset = 0, total = 0, pageFailed = false;
let search = {}; // the current search, as returned by searchFor; empty when all users are shown
let lastTurn = 0; // counts the requests to show users, so that a slow response does not replace a later one

// parse reads JSON, but keeps groups as text, because a JavaScript number loses digits beyond 2^53. The pattern cannot
// occur inside a string, where quotes are escaped.
const parse = text => JSON.parse(text.replace(/"group":(-?\d+)/g, '"group":"$1"'));

// stringify is the reverse of parse.
const stringify = user => JSON.stringify(user).replace(/"group":"(-?\d+)"/, '"group":$1');

// failure returns the error for a problem response.
const failure = problem => Object.assign(
  new Error([problem.detail, ...(problem.errors ?? []).map(e => `${e.field}: ${e.detail}`)].join('; ')), {status: problem.status});

// request calls the REST API, and throws on an error response. The Tandem-Page header proves to the gateway that the
// request is not from another site, even if a proxy has replaced the Host header.
const request = async (method, path, body, headers = {}) => {
  const response = await fetch(urlOf('api/user/' + path), {method, body, cache: 'no-store',
    headers: {'Tandem-Page': 'console', ...body && {'Content-Type': 'application/json'}, ...headers}})
    .catch(() => { throw new Error('The gateway is not responding'); });
  const text = await response.text();
  if (response.ok) return {body: text ? parse(text) : null, headers: response.headers};
  if (response.headers.get('Content-Type')?.startsWith('application/problem+json')) throw failure(parse(text));
  throw new Error(`A proxy responded ${response.status} ${response.statusText}`);
};
const showMessage = text => { $('said').textContent = text; };

// Migrated users can have these ids, which do not work in a path.
const legacyIDs = ['.', '..', 'changes'];

const readByQuery = async id => {
  const [user] = (await request('GET', '?id=' + encodeURIComponent(id))).body;
  if (!user) throw new Error(`user ${id} not found`);
  return user;
};

// readVersion returns a user and the value for If-Match. A proxy that compresses a response marks its ETag as weak,
// which If-Match would never accept, although it still names the same version.
const readVersion = async id => {
  if (legacyIDs.includes(id)) return {user: await readByQuery(id), tag: '*'};
  const {body, headers} = await request('GET', encodeURIComponent(id));
  return {user: body, tag: headers.get('ETag')?.replace(/^W\//, '') ?? '*'};
};

const deleteUser = async id => {
  if (!legacyIDs.includes(id)) return request('DELETE', encodeURIComponent(id));
  const {body} = await request('POST', 'batch', JSON.stringify({op: 'delete', user: {id}}), {'Content-Type': 'application/x-ndjson'});
  if (body.problem) throw failure(body.problem);
};

const showUsers = users => $('list').replaceChildren(...users.map(u => make('tr', {'data-id': u.id},
  ...[u.id, u.name, u.email].map(v => make('td', {class: 'text', title: v}, v)), make('td', {class: 'number'}, u.group),
  make('td', {class: 'number'}, make('button', {type: 'button', 'aria-label': `Change ${u.id}`, onclick: () => change(u.id)}, 'Change'),
    make('button', {type: 'button', 'aria-label': `Delete ${u.id}`, onclick: () => remove(u)}, 'Delete')))));

// searchFor interprets the text in the search box. A number is searched for both as a group and as an id. An email
// that looks like a number or an id needs the prefix "email:". The filter is built without URLSearchParams, which would
// encode a space as +, and the gateway reads + as a literal plus sign.
const searchFor = text => {
  const byEmail = email => ({filter: `email=${encodeURIComponent(email)}&`, scope: ` with the email ${email}`});
  if (text.startsWith('email:')) return byEmail(text.slice('email:'.length));

  const word = text.trim();
  if (/^-?\d+$/.test(word) && BigInt.asIntN(64, BigInt(word)) === BigInt(word)) {
    return {id: word, filter: `group=${word}&`, scope: ` in group ${BigInt(word)}`};
  }
  return /^[\w.~-]*$/.test(word) ? {id: word} : byEmail(word);
};

// explain shows a message, with the commands that it quotes in backticks as code.
const explain = text => $('said').replaceChildren(...text.split('`').map((part, i) => i % 2 ? make('code', {}, part) : part));

// showPage shows the page of search results that starts at the offset `to`. In a search for a number, the first page
// also shows the user with that id, above the users of that group.
const showPage = async to => {
  const turn = ++lastTurn, {id, filter = '', scope = ''} = search;
  if (pageFailed || id) showMessage('');
  pageFailed = false;

  const results = await Promise.allSettled([request('GET', `?${filter}offset=${to}&limit=${pageSize}`),
    id && to === 0 ? request('GET', '?id=' + id) : {body: []}]);
  if (turn !== lastTurn) return;
  const page = results[0].value, named = results[1].value?.body ?? [];
  const notes = named.map(u => `The first row is the user with the id ${u.id}.`);

  if (page) {
    total = Number(page.headers.get('X-Total-Count'));
    if (to > 0 && to >= total) return showPage(Math.max(0, Math.ceil(total / pageSize) - 1) * pageSize); // after deletes
    offset = to;
    showUsers([...named, ...page.body.filter(u => u.id !== named[0]?.id)]);
    $('page').textContent = total === 0 ? `no users${scope || ' yet'}`
      : `${integer.format(to + 1)} to ${integer.format(to + page.body.length)} of ${integer.format(total)}${scope}`;
  } else if (filter && to === 0) {
    showUsers(named);
    offset = total = 0;
    $('page').textContent = '';
    if (id && results[1].value && named.length === 0) notes.push(`No user has the id ${id}.`);
  }

  const error = results.find(r => r.reason)?.reason;
  pageFailed = Boolean(error);
  if (error) notes.push(error.message.replace(/^./, first => first.toUpperCase()));
  if (notes.length > 0) explain(notes.join(' '));
  $('before').disabled = offset === 0;
  $('after').disabled = offset + pageSize >= total;
};

// showOnly shows the given users and a message instead of a page of results.
const showOnly = (users, message) => {
  lastTurn++;
  showUsers(users);
  showMessage(message);
  pageFailed = false;
  $('page').textContent = '';
  $('before').disabled = $('after').disabled = true;
};

const find = async text => {
  const wanted = searchFor(text);
  search = wanted.filter ? wanted : {};
  offset = 0;
  showMessage('');
  if (!wanted.id || wanted.filter) return showPage(0);

  const turn = ++lastTurn;
  const [users, message] = await readByQuery(wanted.id).then(user => [[user], ''], e => [[], e.message]);
  if (turn === lastTurn) showOnly(users, message);
};

const fields = ['name', 'email', 'group'], inputs = $('user').elements;
const refuse = text => { $('user').querySelector('.refused').textContent = text; };
let editing = null; // the result of readVersion; null for a new user

// A textarea turns every line end into \n.
const lineEnds = /\r\n?|\n/g;

// typed returns the value of a field in the form, with the line ends that the stored value has.
const typed = field => {
  if (field === 'group') return BigInt(inputs.group.value).toString();
  const ends = editing?.user[field].match(lineEnds) ?? ['\n'];
  return inputs[field].value.replace(lineEnds, () => ends.length > 1 ? ends.shift() : ends[0]);
};
const editedFields = () => fields.filter(field => typed(field) !== editing?.user[field]);

const fitHeight = area => { area.rows = Math.min(6, area.value.split('\n').length); };
const areas = $('user').querySelectorAll('textarea');

// load fills the form with a version of the user, except for the fields to keep.
const load = (version, keep = []) => {
  editing = version;
  for (const field of ['id', ...fields]) if (version && !keep.includes(field)) inputs[field].value = version.user[field];
  areas.forEach(fitHeight);
};

const change = async id => {
  const version = id ? await readVersion(id).catch(e => showMessage(e.message)) : null;
  if (id && !version) return;
  $('user').reset();
  load(version);
  inputs.id.readOnly = Boolean(version);
  $('edit-title').textContent = version ? 'Change user' : 'New user';
  refuse('');
  $('edit').showModal();
};

// save sends the edited fields. If the user has changed meanwhile, it reloads the unedited fields and throws.
const save = async () => {
  const edited = editedFields(), id = inputs.id.value.trim();
  if (edited.length === 0) return showOnly([editing.user], `${id} is unchanged`);

  const body = stringify({...id && {id}, ...Object.fromEntries(edited.map(field => [field, typed(field)]))});
  try {
    const {body: user} = await (editing ? request('PUT', '', body, {'If-Match': editing.tag}) : request('POST', '', body));
    showOnly([user], `${user.id} saved`);
  } catch (e) {
    if (e.status !== 412) throw e;
    load(await readVersion(id), edited);
    throw new Error('This user was changed meanwhile. The fields that you did not edit are now current; save again to apply your edits.');
  }
};

const saveButton = $('user').querySelector('[type=submit]');
$('user').addEventListener('submit', async e => {
  e.preventDefault();
  refuse('');
  saveButton.disabled = true; // a second click could create a second user
  await save().then(() => $('edit').close(), problem => refuse(problem.message));
  saveButton.disabled = false;
});
$('user').querySelector('[value=cancel]').addEventListener('click', () => $('edit').close());

for (const area of areas) {
  area.addEventListener('input', () => fitHeight(area));
  area.addEventListener('keypress', e => {
    if (e.key !== 'Enter' || e.shiftKey) return;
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
      await showPage(offset);
      showMessage(`${u.id} deleted`);
    } catch (e) { showMessage(e.message); }
  };
  dialog.showModal();
};

$('find').addEventListener('submit', e => { e.preventDefault(); find($('id').value); });
$('all').addEventListener('click', () => find(''));
$('new').addEventListener('click', () => change(''));
$('before').addEventListener('click', () => showPage(Math.max(0, offset - pageSize)));
$('after').addEventListener('click', () => showPage(offset + pageSize));
showPage(0);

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
  $('writes').replaceChildren(...writes.map(parse).reverse().map(({op, time, user}) => make('tr', {},
    make('td', {}, make('time', {datetime: time}, clock(time))), make('td', {}, op),
    ...[user.id, user.name ?? '', user.email ?? ''].map(v => make('td', {class: 'text', title: v}, v)),
    make('td', {class: 'number'}, user.group ?? ''))));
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
      showFeedState(unavailable ? `Waiting for ${count(unavailable.length, 'unavailable shard')}`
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
