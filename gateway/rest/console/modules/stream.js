// The stream of overviews from /status/events.

import {notResponding, retryMillis, silenceMillis, urlOf} from './api.js';
import {$} from './dom.js';
import {showLost, showOverview} from './status.js';
import {retryUsers} from './users.js';

// A browser opens at most six HTTP/1 connections to a host, so all tabs share one stream. The tab that connected last
// owns the stream, and broadcasts each event ("news") to the other tabs. A tab takes over the stream when it becomes
// visible, or when no news has arrived for too long.

const tabs = new BroadcastChannel(urlOf('status/events'));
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
  if (overview.health !== 'down' && overview.health !== $('health').dataset.health) retryUsers();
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

export const startStream = () => {
  tabs.onmessage = ({data: news}) => {
    if (stream && stream.since > news.since) return;
    disconnect();
    receive(news);
  };
  addEventListener('pagehide', leave);
  document.addEventListener('freeze', leave);
  document.addEventListener('visibilitychange', () => { if (!document.hidden && !stream) connect(); });
  connect();
};
