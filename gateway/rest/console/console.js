// The console shows the cluster's status, and edits users through the public REST API. It has no build step and no
// external dependencies.

import {$} from './modules/dom.js';
import {startFeed} from './modules/feed.js';
import {startStream} from './modules/stream.js';
import {startUsers} from './modules/users.js';

const theme = localStorage.getItem('theme');
if (theme) document.documentElement.dataset.theme = theme;
$('theme').addEventListener('click', () => {
  const root = document.documentElement, dark = getComputedStyle(root).colorScheme === 'dark';
  root.dataset.theme = dark ? 'light' : 'dark';
  localStorage.setItem('theme', root.dataset.theme);
});

startUsers();
startFeed();
startStream();
