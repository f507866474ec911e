// The cluster's status, drawn from an overview.

import {titleOf} from './columns.js';
import {$, draw, fill, make, setText, withCode} from './dom.js';
import {hueOf, replicationOf, showRing, unserved, witnessed} from './ring.js';
import {clock, count, duration, gib, integer, mib, millis, percent, short} from './units.js';

const healthLabels = {well: 'Healthy', degraded: 'Degraded: all users are available', down: 'Down: some users are unavailable'};

/** @typedef {{what: string, action: string, cause?: string}} Finding */

/**
 * problemsOf groups the findings by cause, as "tandem status" does. One without a cause is a problem of its own.
 * @param {Finding[]} findings
 * @returns {Finding[][]}
 */
const problemsOf = findings => {
  const problems = new Map();
  for (const f of findings) problems.set(f.cause ?? f, [...problems.get(f.cause ?? f) ?? [], f]);
  return [...problems.values()];
};

/**
 * problemItem shows the first finding of a problem, with the others in a list below it.
 * @param {Finding[]} problem
 * @returns {HTMLElement}
 */
const problemItem = ([first, ...related]) => make('li', {}, first.what, make('span', {}, ...withCode('To do: ' + first.action)),
  ...related.length > 0 ? [make('ul', {}, ...related.map(f => problemItem([f])))] : []);

const showHealth = o => {
  const problems = problemsOf(o.wrong);
  setText('health', healthLabels[o.health]);
  $('health').dataset.health = o.health;
  $('wrong').hidden = o.wrong.length === 0;
  $('wrong').dataset.severity = o.health;
  fill('worst', o.wrong, () => [count(problems.length, 'problem'), make('span', {}, `: ${o.wrong[0]?.what ?? ''}`)]);
  fill('findings', o.wrong, () => problems.map(problemItem));
  $('build').textContent = 'gateway ' + o.build;
};

const showHints = ({hints = []}) => {
  $('hints').hidden = hints.length === 0;
  fill('hints', hints, () => hints.map(hint => make('p', {}, ...withCode(hint))));
};

// The gateway also measures its administration, under internal names such as change_private.
const accessesUsers = r => ['create', 'get', 'update', 'delete', 'batch', 'list', 'count'].includes(r.operation);

// The latency target does not apply to administration, or to the scans among lists and counts.
const hasTarget = r => ['create', 'get', 'update', 'delete', 'batch'].includes(r.operation);

const showFigures = o => {
  const rate = o.operations.filter(accessesUsers).reduce((sum, r) => sum + r.perSecond, 0);
  const counted = o.shards.filter(s => s.served && !s.usersUnknown);
  const users = counted.reduce((sum, s) => sum + s.users, 0);
  const usersLabel = (users === 1 ? 'user' : 'users') + (counted.length < o.shards.length ? ` in ${counted.length} of ${o.shards.length} shards` : '');
  const slowest = Math.max(0, ...o.operations.filter(hasTarget).map(r => r.p99));
  const inSync = o.shards.filter(s => s.inSync && !unserved(s)).length;
  const covered = o.shards.filter(s => witnessed(s) && !unserved(s)).length;
  const inSyncLabel = 'shards with two replicas' + (covered > 0 ? `; ${covered} more with a witness` : '');
  const figures = [[short.format(users), usersLabel], [short.format(rate), 'requests per second'],
    [millis(slowest), 'p99 latency, without scans'], [`${inSync} of ${o.shards.length}`, inSyncLabel]];
  fill('figures', figures, () => figures.map(([n, what]) => make('div', {}, make('b', {}, n), make('span', {}, what))));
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
    const what = [...each('joining', op.joining, op.alsoJoining), ...each('leaving', op.leaving, op.alsoLeaving)].join(', ')
      || (op.healing ? 'Healing' : 'Rebalancing');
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

const cpuSamples = new Map(); // by node: its CPU time in the overviews of the last 5 s, oldest first

// cpuShare records a node's CPU time, and returns how much of one core it has used lately, or null if that is unknown.
const cpuShare = ({name, usage}, time) => {
  const now = {at: Date.parse(time) / 1000, used: usage.cpuSeconds};
  const isRecent = ({at, used}) => at < now.at && now.at - at <= 5 && used <= now.used; // a restart resets the CPU time
  const earlier = (cpuSamples.get(name) ?? []).filter(isRecent);
  cpuSamples.set(name, [...earlier, now]);
  return earlier.length > 0 ? (now.used - earlier[0].used) / (now.at - earlier[0].at) : null;
};

// describeProcess leaves out what a node does not report. Its observation of the shards begins when it starts to serve.
const describeProcess = (n, time) => {
  const uptime = n.oneReplica?.observedSeconds, cpu = n.usage ? cpuShare(n, time) : null;
  return [uptime && `up ${duration(uptime)}`, cpu !== null && `CPU ${percent.format(cpu)} of a core`,
    n.usage?.residentBytes && `memory ${mib(n.usage.residentBytes)}`].filter(Boolean).join(' · ');
};

const diskUsed = disk => disk.size ? Math.round(100 * (1 - disk.free / disk.size)) / 100 : 0;
const witnessedBy = (o, n) => o.shards.filter(s => s.witness === n.name).length;
const showNodes = o => fill('nodes', o.nodes.map(n => ({...n, witnessed: witnessedBy(o, n),
  disk: [n.disk.state, diskUsed(n.disk), gib(n.disk.free)]})), () =>
  o.nodes.map((n, i) => {
    const node = make('article', {class: 'node', hue: hueOf(i), 'aria-label': n.name},
      make('h3', {}, n.name, ...n.membership ? [make('small', {}, n.membership)] : []), make('span', {class: 'state ' + n.state}, n.state),
      make('p', {}, ['dead', 'standby'].includes(n.state) ? n.reason : `leads ${n.leads}, backs ${n.backs} · disk ${n.disk.state || 'unknown'}`));
    const process = describeProcess(n, o.at);
    if (process) node.append(make('p', {}, process));
    if (n.late) node.append(make('p', {}, `late for ${n.late.to.join(', ')}: ${n.late.symptom}`));
    if (n.healing) node.append(make('p', {}, n.healing.detail));
    if (witnessedBy(o, n) > 0) node.append(make('p', {}, `witness of ${count(witnessedBy(o, n), 'shard')}`));
    if (n.state !== 'dead' && n.disk.size) {
      const used = diskUsed(n.disk);
      node.append(bar(`Disk space: ${percent.format(used)} used, ${gib(n.disk.free)} free`, {value: used}));
    }
    if (n.repair.shards > 0) {
      const left = n.repair.secondsLeft > 0 ? `, ${Math.ceil(n.repair.secondsLeft)} s left` : '';
      const running = n.late ? 'kept out while it is late' : 'catching up';
      const what = n.state === 'dead' ? 'waiting for this node' : running;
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
  const time = seconds => make('td', {class: 'number' + (hasTarget(r) && seconds > 0.25 ? ' late' : '')}, millis(seconds));
  return make('tr', {class: r.perSecond ? '' : 'idle'}, make('td', {}, r.operation), make('td', {}, line(values)),
    make('td', {class: 'number'}, r.perSecond ? short.format(r.perSecond) : '–'), time(r.p50), time(r.p95), time(r.p99));
};

// showOperations omits the operations that have had no request since the gateway started.
const showOperations = o =>
  $('operations').replaceChildren(...o.operations.filter(r => accessesUsers(r) && r.requests !== 0).map(operationRow));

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
const constraintOf = c => {
  const [field, ...options] = c.field.split('+');
  const state = c.state === 'verified' ? '' : ` (${constraintLabels[c.state]?.(c) ?? c.state})`;
  return make('span', {title: c.field}, titleOf(field), options.includes('per-group') ? ' per group' : '', state);
};
const indexOf = (name, done) =>
  make('span', {title: name}, titleOf(name), done === undefined ? '' : ` (being built, ${percent.format(done)} done)`);
const showFields = ({unique = [], indexedFields = [], buildingIndexes = {}}) =>
  fill('unique', [unique, indexedFields, buildingIndexes], () => [
    ...unique.flatMap((c, i) => [i === 0 ? 'Unique: ' : ', ', constraintOf(c)]),
    ...unique.length > 0 && indexedFields.length > 0 ? [' · '] : [],
    ...indexedFields.flatMap((name, i) => [i === 0 ? 'Field indexes: ' : ', ', indexOf(name, buildingIndexes[name])])]);

let shownAt = '';
export const showOverview = o => {
  showHealth(o);
  if (o.at === shownAt) return; // a new stream can repeat the last overview
  shownAt = o.at;
  for (const show of [showHints, showFigures, showRing, showResize, showNodes, showOperations, showChanges, showShards, showFields]) show(o);
};

export const showLost = text => {
  setText('health', text);
  $('health').dataset.health = 'lost';
};
