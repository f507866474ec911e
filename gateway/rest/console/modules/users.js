// The users: loading the view that the URL describes, and acting on its controls.

import {countUsers, deleteUser, readUsers} from './api.js';
import {offeredColumns, suggestedColumns} from './columns.js';
import {$, setText, withCode} from './dom.js';
import {confirmDelete, editUser, startEditor} from './editor.js';
import {clearFilterError, filterOf, showFilterError, startFilter} from './filter.js';
import {showChoices, showTable, startTable} from './table.js';
import {count, integer, sentence} from './units.js';
import {readView, rememberColumns, writeView} from './view.js';

const pageSize = 50;

const state = {
  view: {},
  filter: null, // a promise of the view's filter for the API
  users: [],
  rows: null, // how many of the users are the page's, which a new one may not be; null unless the page has been read
  cursors: [''], // where each page begins, as far as is known; null after the last
  total: null, // null while counting, and the error if that failed
  failed: false,
  requests: {}, // the AbortControllers of the filter, the page and the total
};

// restart cancels a request, so that its scan ends and a slow response cannot replace a later one.
const restart = name => {
  state.requests[name]?.abort();
  state.requests[name] = new AbortController();
  return state.requests[name].signal;
};

const say = text => $('said').replaceChildren(...withCode(text));
const sayError = error => say(sentence(error.message));
const columns = () => state.view.columns ?? suggestedColumns(state.users);
const showUsers = () => showTable(state.users, columns(), state.view.order, {sort: order => go({order, page: 1}), change, remove});

const describePage = ({view, rows, total, failed}) => {
  if (rows === null) return failed ? '' : 'Loading …';
  if (rows === 0) return view.filter ? 'No users match' : 'No users yet';
  const before = (view.page - 1) * pageSize, range = `${integer.format(before + 1)}–${integer.format(before + rows)}`;
  if (total instanceof Error) return `${range}; no total: ${total.message}`;
  return `${range} of ${total === null ? '…' : count(total, 'user')}`;
};

// showPager uses aria-disabled, because a disabled button would lose the focus.
const showPager = () => {
  setText('page', describePage(state));
  $('table').ariaBusy = state.rows === null && !state.failed;
  $('before').ariaDisabled = state.view.page === 1;
  $('after').ariaDisabled = !state.rows || !state.cursors[state.view.page];
};

const loadTotal = async () => {
  const signal = restart('total');
  state.total = null;
  const total = await countUsers(await state.filter, signal).catch(error => error);
  if (signal.aborted) return;
  state.total = total;
  showPager();
};

// readPage returns the page of a view, or the last page if it lies beyond the end. A link has only a page's number, so
// readPage skips to it from the nearest known cursor.
const readPage = async (view, cursors, signal) => {
  const query = {filter: await state.filter, order_by: view.order};
  const known = cursors.slice(0, view.page).findLastIndex(cursor => typeof cursor === 'string');
  const skipped = await readUsers({...query, fields: 'id'}, cursors[known], (view.page - 1 - known) * pageSize, signal);
  const {users, next} = await readUsers({...query, include: 'meta'}, skipped.next, pageSize, signal);
  if (users.length > 0 || view.page === 1) return {page: view.page, users, start: skipped.next, next};
  return readPage({...view, page: Math.max(1, known + Math.ceil(skipped.users.length / pageSize))}, cursors, signal);
};

// loadPage shows the current page. A user that was just created is added at the top, unless it is on that page.
const loadPage = async created => {
  const signal = restart('page');
  Object.assign(state, {rows: null, failed: false});
  clearFilterError();
  say('');
  showPager();

  const {page, users = [], start, next, error} = await readPage(state.view, state.cursors, signal).catch(error => ({error}));
  if (signal.aborted) return;
  state.users = created && !users.some(user => user.id === created.id) ? [created, ...users] : users;
  state.failed = Boolean(error);
  if (error?.position) {
    showFilterError(state.view.filter, error);
  } else if (error) {
    sayError(error);
  } else {
    if (page !== state.view.page) writeView(state.view = {...state.view, page}, true);
    if (users.length > 1) state.view.columns ??= columns(); // or they would change from page to page
    state.rows = users.length;
    state.cursors = Object.assign(state.cursors.slice(0, page), {[page - 1]: start, [page]: next});
  }
  showUsers();
  showPager();
};

// show reads only what differs from the view on the screen, since each request may be a scan, unless told to read afresh.
const show = (view, afresh) => {
  const newFilter = afresh || view.filter !== state.view.filter, newOrder = newFilter || view.order !== state.view.order;
  const newPage = newOrder || view.page !== state.view.page;
  state.view = view;
  if (!newPage) return showUsers();

  $('filter').value = view.filter;
  $('table').scrollTop = 0;
  if (newFilter) state.filter = filterOf(view.filter, restart('filter'));
  if (newOrder) state.cursors = [''];
  loadPage();
  if (newFilter || state.total instanceof Error) loadTotal();
};

const go = (changes, afresh) => {
  const view = {...state.view, ...changes};
  writeView(view, 'columns' in changes);
  show(view, afresh);
};

const reload = created => {
  loadTotal();
  return loadPage(created);
};

// retryUsers reads the users again if that has failed for another reason than the filter.
export const retryUsers = () => { if (state.failed && !$('filter').ariaInvalid) reload(); };

// change leaves a changed user in its row, even if the filter or the order would now move it.
const change = ({id}) => editUser(id, async (saved, message) => {
  if (id) {
    state.users = state.users.map(user => user.id === id ? saved : user);
    showUsers();
  } else {
    await reload(saved);
  }
  sayDone(message);
}).catch(sayError);

const remove = async user => {
  if (!await confirmDelete(user)) return;
  try {
    await deleteUser(user.id);
    await reload();
    sayDone(`${user.id} deleted`);
  } catch (error) { sayError(error); }
};

// sayDone reports a write, without hiding why the page could not be read after it.
const sayDone = message => state.failed ? $('said').prepend(message + '. ') : say(message);

export const startUsers = () => {
  startFilter(text => go({filter: text.trim() && text, page: 1}, true));
  startTable();
  startEditor();
  $('new').addEventListener('click', () => change({id: ''}));
  for (const [id, step] of [['before', -1], ['after', 1]]) {
    $(id).addEventListener('click', () => { if ($(id).ariaDisabled !== 'true') go({page: state.view.page + step}); });
  }

  $('choose').addEventListener('click', () => showChoices(offeredColumns(state.users, columns()), columns()));
  $('choices').addEventListener('change', () => {
    const chosen = [...$('choices').querySelectorAll(':checked')].map(box => box.value);
    rememberColumns(chosen);
    go({columns: chosen});
  });

  addEventListener('popstate', () => show(readView()));
  show(readView());
};
