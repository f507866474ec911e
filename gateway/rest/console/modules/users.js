// The users: loading the view that the URL describes, and acting on its controls.

import {countUsers, readUsers} from './api.js';
import {offeredColumns, suggestedColumns, withFiltered} from './columns.js';
import {showCommands} from './commands.js';
import {$, setText, withCode} from './dom.js';
import {editUser, startEditor} from './editor.js';
import {clearFilterError, showFilterError, startFilter} from './filter.js';
import {confirmDelete, deleteUsers} from './remove.js';
import {login, searchFor} from './search.js';
import {loadSession, session} from './session.js';
import {select, selectedIDs, showChoices, showTable, startTable} from './table.js';
import {count, integer, sentence} from './units.js';
import {readView, rememberColumns, writeView} from './view.js';

const pageSize = 50;

const state = {
  view: {},
  search: null, // a promise of what searchFor makes of the view's filter
  users: [],
  rows: null, // how many of the users are the page's, which those put on top may not be; null unless the page has been read
  cursors: [''], // where each page begins, as far as is known; null after the last
  total: null, // null while counting, and the error if that failed
  failed: false,
  requests: {}, // the AbortControllers of the search, the page and the total
};

// restart cancels a request, so that its scan ends and a slow response cannot replace a later one.
const restart = name => {
  state.requests[name]?.abort();
  state.requests[name] = new AbortController();
  return state.requests[name].signal;
};

const say = text => $('said').replaceChildren(...withCode(text));
const warn = text => setText('warning', sentence(text));
const sayError = error => say(sentence(error.message));
const columns = () => state.view.columns ?? suggestedColumns(state.users);
const showUsers = () => {
  const shown = withFiltered(columns(), state.rows ? state.view.filter : '', state.users, session.privateKeys);
  showTable(state.users, shown, state.view.order, {sort: order => go({order, page: 1}), change, remove});
};

const describePage = ({view, rows, total, failed}) => {
  if (rows === null) return failed ? '' : 'Loading …';
  if (rows === 0 && login.test(view.filter)) return 'No users match. To filter by an attribute, write attributes.KEY:VALUE';
  if (rows === 0) return view.filter ? 'No users match' : 'No users yet';
  const before = (view.page - 1) * pageSize, range = `${integer.format(before + 1)}–${integer.format(before + rows)}`;
  if (total instanceof Error) return `${range}; no total: ${total.message}`;
  return `${range} of ${total === null ? '…' : count(total, 'user')}`;
};

// showSearched explains an empty result, since a value in a visible column may not have been searched.
const showSearched = searched => $('searched').replaceChildren(...withCode(!searched ? ''
  : `Searched in ${searched}. For anything else, write a filter, such as \`attributes.address.city="Oslo"\` or `
    + '`starts_with(id, "13AE")`.'));

// showPager uses aria-disabled, because a disabled button would lose the focus.
const showPager = () => {
  setText('page', describePage(state));
  $('table').ariaBusy = state.rows === null && !state.failed;
  $('before').ariaDisabled = state.view.page === 1;
  $('after').ariaDisabled = !state.rows || !state.cursors[state.view.page];
};

const loadSearch = () => {
  const signal = restart('search'), text = state.view.filter;
  state.search = loadSession(signal).then(() => {
    if (!session.mayRead) throw new Error('this token may not read users');
    return searchFor(text, session, signal);
  });
};

const loadTotal = async () => {
  const signal = restart('total');
  state.total = null;
  const total = await state.search.then(({filter, strict}) => countUsers({filter, strict}, signal)).catch(error => error);
  if (signal.aborted) return;
  state.total = total;
  showPager();
};

// readPage returns the page of a view, or the last page if it lies beyond the end. A link has only a page's number, so
// readPage skips to it from the nearest known cursor.
const readPage = async (view, cursors, signal) => {
  const {filter, strict, first, searched} = await state.search, query = {filter, strict, order_by: view.order};
  const known = cursors.slice(0, view.page).findLastIndex(cursor => typeof cursor === 'string');
  const skipped = await readUsers({...query, fields: 'id'}, cursors[known], (view.page - 1 - known) * pageSize, signal);
  const {users, next, warning, source} = await readUsers({...query, include: 'meta'}, skipped.next, pageSize, signal);
  if (!strict) for (const user of users) user.selectedBy = filter; // words only search names and emails
  const hasTop = first && view.page === 1 && !view.order;
  const top = hasTop ? (await readUsers({filter: first, include: 'meta'}, '', pageSize, signal)).users : [];
  if (users.length > 0 || view.page === 1) {
    return {page: view.page, users, top, start: skipped.next, next, warning, source, filter, searched};
  }
  return readPage({...view, page: Math.max(1, known + Math.ceil(skipped.users.length / pageSize))}, cursors, signal);
};

// loadPage shows the current page. A user that was just created is put on top.
const loadPage = async created => {
  const signal = restart('page');
  Object.assign(state, {rows: null, failed: false});
  clearFilterError();
  say('');
  warn('');
  setText('source', '');
  showSearched('');
  $('bulk').hidden = true;
  select([]);
  showPager();

  const {page, users = [], top = [], start, next, warning = '', source = '', filter, searched, error} =
    await readPage(state.view, state.cursors, signal).catch(error => ({error}));
  if (signal.aborted) return;
  state.users = [...new Map([created ?? [], top, users].flat().map(user => [user.id, user])).values()];
  state.failed = Boolean(error);
  if (error?.position) {
    showFilterError((await state.search).filter, error);
  } else if (error) {
    sayError(error);
  } else {
    if (page !== state.view.page) writeView(state.view = {...state.view, page}, true);
    if (users.length > 1) state.view.columns ??= columns(); // or they would change from page to page
    state.rows = users.length;
    state.cursors = Object.assign(state.cursors.slice(0, page), {[page - 1]: start, [page]: next});
    if (users.length === 0) showSearched(searched);
    else showCommands(filter, session.mayWrite);
  }
  warn(warning);
  setText('source', source);
  select([]); // a row that was selected while loading showed an older version
  showUsers();
  showPager();
};

// show reads only what differs from the view on the screen, since each request may be a scan, unless told to read afresh.
const show = (view, afresh) => {
  const newFilter = afresh || state.failed || view.filter !== state.view.filter;
  const newOrder = newFilter || view.order !== state.view.order;
  const newPage = newOrder || view.page !== state.view.page;
  state.view = view;
  if (!newPage) return showUsers();

  $('filter').value = view.filter;
  $('table').scrollTop = 0;
  if (newFilter) loadSearch();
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
  if (state.failed) loadSearch();
  loadTotal();
  return loadPage(created);
};

// retryUsers reads the users again if that has failed for another reason than the filter or the token.
export const retryUsers = () => { if (state.failed && !$('filter').ariaInvalid && !$('users').hidden) reload(); };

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

const remove = async users => {
  if (!await confirmDelete(users)) return;
  if (document.activeElement === $('remove')) $('head').querySelector('input').focus(); // the button is about to go
  select([]);
  say('Deleting …');
  const {done, problems} = await deleteUsers(users);
  await reload();
  sayDone(done);
  warn([...problems, $('warning').textContent].join('\n').trim());
};

// sayDone reports a write, without hiding why the page could not be read after it.
const sayDone = message => state.failed ? $('said').prepend(message + '. ') : say(message);

export const startUsers = () => {
  startFilter(text => go({filter: text.trim() && text, page: 1}, true));
  startTable();
  startEditor();
  $('new').addEventListener('click', () => change({id: ''}));
  $('remove').addEventListener('click', () => remove(state.users.filter(user => selectedIDs().includes(user.id))));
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
