// The list of live writes.

import {failure, notResponding, retryMillis, silenceMillis, urlOf, userOf} from './api.js';
import {cellsOf} from './columns.js';
import {$, make, setText} from './dom.js';
import {parse, plain} from './json.js';
import {clock, count} from './units.js';

// The console reads the change feed only while the list of live writes is open and the tab is visible. A feed takes one
// of the browser's six connections to the gateway, and counts towards the gateway's limit on feeds.

const shownWrites = 20, redrawMillis = 250;
let feed = null, writes = []; // the AbortController of the open feed; its latest lines about writes, as text, newest last
let redraw = 0;

const showFeedState = text => setText('feed-state', text);

// showWrites parses only the lines that it shows, since thousands can arrive every second.
const showWrites = () => {
  redraw = 0;
  $('writes').replaceChildren(...writes.map(parse).reverse().map(line => {
    const time = plain(line.get('time')), user = userOf(line.get('user'));
    return make('tr', {}, make('td', {}, make('time', {datetime: time}, clock(time))), make('td', {}, plain(line.get('op'))),
      ...cellsOf(user, ['id', 'name', 'email', 'group', 'attributes']));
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

export const startFeed = () => {
  $('feed').addEventListener('toggle', followFeed);
  document.addEventListener('visibilitychange', followFeed);
};
