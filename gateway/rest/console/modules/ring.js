// The picture of the nodes and their shards.

import {draw, fill} from './dom.js';

export const unserved = s => !s.served && !s.moving; // ignore the brief gap while leadership moves
export const witnessed = s => Boolean(s.witness) && !s.noTakeover;

// hueOf returns the hue of node i. It differs from those of the node's neighbours, and from the colours of alarms.
export const hueOf = i => 150 + (0.43 + i * 0.618) % 1 * 180;

// replicationOf describes where a shard's writes are stored.
export const replicationOf = s => {
  const since = s.since ? ` since ${new Date(s.since).toLocaleString('en-GB')}` : '';
  if (s.inSync) return 'in sync';
  if (s.witness) return `witnessed by ${s.witness}${since}${s.noTakeover ? `; ${s.backup} cannot take over: ${s.noTakeover}` : ''}`;
  return s.replication === 'alone' ? `alone${since}${s.whyAlone ? ': ' + s.whyAlone : ''}` : 'out of sync';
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
export const showRing = o => {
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
