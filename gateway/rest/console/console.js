// The console displays the stream from /status/events, and edits users through the public REST API. It has no build step
// and no external dependencies. To prevent script injection, all text is inserted as text, never as HTML.

const $ = id => document.getElementById(id);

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
const count = (n, what) => `${integer.format(n)} ${what}${n === 1 ? '' : 's'}`;
const clock = at => new Date(at).toLocaleTimeString('en-GB');
const gib = bytes => `${(bytes / 2 ** 30).toFixed(1)} GiB`;
const millis = seconds => seconds === 0 ? '–' : seconds < 0.01 ? `${(seconds * 1000).toFixed(1)} ms`
  : `${Math.round(seconds * 1000)} ms`;
const unavailable = s => !s.served && !s.moving; // ignore the brief gap while leadership moves
const hueOf = i => 150 + (0.43 + i * 0.618) % 1 * 180; // distinct from its neighbours, and never an alarm colour

// ---- cluster status ----------------------------------------------------------------------------------------------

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
  const figures = [[short.format(users), usersLabel], [short.format(rate), 'requests per second'],
    [millis(slowest), 'latency, 99th percentile'], [`${copied} of ${o.shards.length}`, 'shards with two replicas']];
  fill('figures', figures, () => figures.map(([n, what]) => make('div', {}, make('b', {}, n), make('span', {}, what))));
};

const radius = 118;
const at = (angle, r = radius) => [r * Math.sin(angle), -r * Math.cos(angle)];

// showRing draws the nodes on a circle, and each shard between the two nodes that hold it, nearer to its leader.
const showRing = o => {
  const names = o.nodes.map(n => n.name), step = 2 * Math.PI / names.length;
  const from = [o.nodes.map(n => [n.state, n.repair.done]), o.shards.map(s => [s.leader, s.inSync, unavailable(s)])];
  fill('ring', from, () => {
    const dots = names.flatMap((name, i) => {
      const next = names[(i + 1) % names.length];
      const between = o.shards.filter(s => [s.leader, s.backup].every(n => n === name || n === next))
        .sort((a, b) => (a.leader === next) - (b.leader === next));
      const room = step - 2 * Math.min(0.42, step / 4), size = Math.min(7, radius * room / between.length / 2);
      return between.map((s, k) => {
        const [x, y] = at(i * step + step / 2 + ((k + 0.5) / between.length - 0.5) * room);
        const role = unavailable(s) ? 'unserved' : s.inSync ? '' : 'alone';
        return draw('circle', {class: 'shard ' + role, cx: x, cy: y, r: size, hue: hueOf(names.indexOf(s.leader))},
          draw('title', {}, `shard ${s.shard}: led by ${s.leader}, backed by ${s.backup}`));
      });
    });
    const nodes = o.nodes.flatMap((n, i) => {
      const [x, y] = at(i * step), around = 2 * Math.PI * 33, leads = o.shards.filter(s => s.leader === n.name).length;
      const repair = n.repair.shards === 0 || n.repair.done === 0 ? [] : [draw('circle', {class: 'repair', cx: x, cy: y, r: 33,
        'stroke-dasharray': `${around * n.repair.done} ${around}`, transform: `rotate(-90 ${x} ${y})`})];
      return [draw('circle', {class: 'node ' + n.state, cx: x, cy: y, r: 27, hue: hueOf(i)}), ...repair,
        draw('text', {x, y: y + 1}, n.name), draw('text', {x, y: y + 14, class: 'soft'}, n.state === 'dead' ? 'dead' : leads)];
    });
    const unsafe = o.shards.filter(s => !s.inSync || unavailable(s)).length;
    return [draw('circle', {class: 'track', r: radius}), ...dots, ...nodes,
      draw('text', {y: 6, class: 'big'}, unsafe === 0 ? '✓' : unsafe),
      draw('text', {y: 26, class: 'soft'}, unsafe === 0 ? 'fully replicated' : 'under-replicated')];
  });
};

const showNodes = o => fill('nodes', o.nodes.map(n => ({...n, disk: [n.disk.state, gib(n.disk.free)]})), () =>
  o.nodes.map((n, i) => {
    const used = n.disk.size ? 1 - n.disk.free / n.disk.size : 0, node = make('article', {class: 'node', hue: hueOf(i)},
      make('h3', {}, n.name), make('span', {class: 'state ' + n.state}, n.state));
    if (n.state === 'dead') node.append(make('p', {}, n.reason));
    else node.append(make('p', {}, `leads ${n.leads}, backs ${n.backs} · disk ${n.disk.state || 'unknown'}, ${gib(n.disk.free)} free`),
      make('progress', {value: used, 'aria-label': `disk usage of ${n.name}`}));
    if (n.repair.shards > 0) {
      const left = n.repair.secondsLeft > 0 ? `, ${Math.ceil(n.repair.secondsLeft)} s left` : '';
      const what = n.state === 'dead' ? 'waiting for this node' : 'catching up';
      node.append(make('p', {}, `${count(n.repair.shards, 'shard')} ${what}: ${count(n.repair.toGo, 'write')} behind${left}`),
        make('progress', {class: 'repairing', value: n.repair.done, 'aria-label': `catch-up progress of ${n.name}`}));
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
};
const showChanges = o => fill('changes', o.changes, () => o.changes.length === 0 ? [make('li', {}, 'None since the gateway started')]
  : o.changes.map(c => make('li', {class: c.reason}, changeLabels[c.reason](c, count(c.shards.length, 'shard')),
    make('time', {datetime: c.at}, clock(c.at)))));

const showShards = o => fill('shards', o.shards, () => o.shards.map(s => make('tr', {},
  ...[s.shard, s.leader, s.backup, unavailable(s) ? 'unavailable' : s.inSync ? 'two' : 'one', s.epoch, s.lsn, s.lag, s.usersUnknown ? 'unknown' : s.users, s.reason ?? '']
    .map((v, i) => make('td', {class: [0, 4, 5, 6, 7].includes(i) ? 'number' : 'text'}, typeof v === 'number' ? integer.format(v) : v)))));

const events = new EventSource('status/events');
events.onmessage = e => {
  const o = JSON.parse(e.data);
  for (const show of [showHealth, showFigures, showRing, showNodes, showOperations, showChanges, showShards]) show(o);
};
events.onerror = () => {
  $('health').textContent = events.readyState === EventSource.CLOSED
    ? 'The gateway rejected the connection; reload the page' : 'The gateway is not responding; reconnecting';
  $('health').dataset.health = 'lost';
};

// ---- users -------------------------------------------------------------------------------------------------------

const pageSize = 10;
let offset = 0, total = 0;

// exact is a JSON reviver that uses BigInt for groups too large for a JavaScript number.
const exact = (key, value, context) => typeof value === 'number' && !Number.isSafeInteger(value) && context?.source
  ? BigInt(context.source) : value;

// request calls the REST API. On an error response, it throws the problem's details.
const request = async (method, path, body, headers = {}) => {
  const response = await fetch('api/user/' + path, {method, headers: body ? {'Content-Type': 'application/json', ...headers} : headers,
    body: body && JSON.stringify(body)});
  const text = await response.text(), read = text ? JSON.parse(text, exact) : null;
  if (!response.ok) throw new Error([read?.detail ?? response.statusText, ...(read?.errors ?? []).map(e => `${e.field}: ${e.detail}`)].join('; '));
  return {body: read, headers: response.headers};
};
const showMessage = text => { $('said').textContent = text; };

const showUsers = users => $('list').replaceChildren(...users.map(u => make('tr', {'data-id': u.id},
  ...[u.id, u.name, u.email].map(v => make('td', {class: 'text', title: v}, v)), make('td', {class: 'number'}, u.group),
  make('td', {class: 'number'}, make('button', {type: 'button', 'aria-label': `Change ${u.id}`, onclick: () => change(u.id)}, 'Change'),
    make('button', {type: 'button', 'aria-label': `Delete ${u.id}`, onclick: () => remove(u)}, 'Delete')))));

const showPage = async to => {
  try {
    const {body, headers} = await request('GET', `?offset=${to}&limit=${pageSize}`);
    offset = to;
    total = Number(headers.get('X-Total-Count'));
    showUsers(body);
    $('page').textContent = total === 0 ? 'no users yet' : `${integer.format(to + 1)} to ${integer.format(to + body.length)} of ${integer.format(total)}`;
  } catch (e) { showMessage(e.message); }
  $('before').disabled = offset === 0;
  $('after').disabled = offset + pageSize >= total;
};

const find = async id => {
  try {
    showUsers([(await request('GET', encodeURIComponent(id))).body]);
    showMessage('');
  } catch (e) {
    showUsers([]);
    showMessage(e.message);
  }
  $('page').textContent = '';
  $('before').disabled = $('after').disabled = true;
};

let tag = ''; // the ETag of the user being edited, for If-Match
const change = async id => {
  const form = $('user'), u = id && await request('GET', encodeURIComponent(id)).catch(e => showMessage(e.message));
  if (id && !u) return;
  form.reset();
  tag = u ? u.headers.get('ETag') : '';
  for (const name of ['id', 'name', 'email', 'group']) if (u) form.elements[name].value = u.body[name];
  form.elements.id.readOnly = Boolean(u);
  $('edit-title').textContent = u ? 'Change user' : 'New user';
  form.querySelector('.refused').textContent = '';
  $('edit').showModal();
};

$('user').addEventListener('submit', async e => {
  e.preventDefault();
  const f = $('user').elements, group = f.group.value;
  const body = {name: f.name.value, email: f.email.value, group: JSON.rawJSON ? JSON.rawJSON(BigInt(group).toString()) : Number(group)};
  if (f.id.value) body.id = f.id.value;
  try {
    const {body: user} = await request(tag ? 'PUT' : 'POST', '', body, tag ? {'If-Match': tag} : {});
    $('edit').close();
    await find(user.id);
    showMessage(`${user.id} saved`);
  } catch (problem) { $('user').querySelector('.refused').textContent = problem.message; }
});
$('user').querySelector('[value=cancel]').addEventListener('click', () => $('edit').close());

const remove = u => {
  const dialog = $('remove');
  dialog.querySelector('p').textContent = `${u.id}, ${u.name}`;
  dialog.returnValue = '';
  dialog.onclose = async () => {
    if (dialog.returnValue !== 'delete') return;
    try {
      await request('DELETE', encodeURIComponent(u.id));
      await showPage(offset);
      showMessage(`${u.id} deleted`);
    } catch (e) { showMessage(e.message); }
  };
  dialog.showModal();
};

$('find').addEventListener('submit', e => { e.preventDefault(); find($('id').value.trim()); });
$('all').addEventListener('click', () => { showMessage(''); showPage(0); });
$('new').addEventListener('click', () => change(''));
$('before').addEventListener('click', () => showPage(Math.max(0, offset - pageSize)));
$('after').addEventListener('click', () => showPage(offset + pageSize));
showPage(0);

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
