// Drawing the table of users, and moving through it by keyboard.

import {cellsOf, isTime, titleOf} from './columns.js';
import {$, make} from './dom.js';

// headerOf creates a column's header. Its button goes through both directions, the newest first, and then no order.
const headerOf = (column, order, sort) => {
  const up = column, down = column + ' desc', steps = isTime(column) ? [down, up, ''] : [up, down, ''];
  const current = order.replace(/ asc$/, ''), next = steps[(steps.indexOf(current) + 1) % steps.length];
  return make('th', {scope: 'col', 'aria-sort': current === up ? 'ascending' : current === down ? 'descending' : 'none'},
    make('button', {type: 'button', 'aria-label': `Sort by ${titleOf(column)}`, title: isTime(column) ? column + ', in UTC' : column,
      onclick: () => sort(next)}, titleOf(column)));
};

const rowOf = (user, columns, {change, remove}) => {
  const button = (verb, act) =>
    make('button', {type: 'button', tabindex: -1, 'aria-label': `${verb} ${user.id}`, onclick: () => act(user)}, verb);
  const onclick = event => { if (!event.target.closest('button') && !String(getSelection())) change(user); };
  return make('tr', {'data-id': user.id, onclick}, ...cellsOf(user, columns),
    make('td', {class: 'number'}, button('Change', change), button('Delete', remove)));
};

// setTabStop lets Tab reach the buttons of only one row, or it would take a hundred presses to pass the table.
const setTabStop = row => {
  for (const button of $('list').querySelectorAll('button')) button.tabIndex = row.contains(button) ? 0 : -1;
};

// showTable keeps the focus on its button or, if that user is gone, moves it to the row that takes its place.
export const showTable = (users, columns, order, actions) => {
  const focused = document.activeElement.closest('#table button'), place = focused?.closest('tr').sectionRowIndex;
  const rows = users.map(user => rowOf(user, columns, actions));
  $('head').replaceChildren(...columns.map(column => headerOf(column, order, actions.sort)),
    make('th', {}, make('span', {class: 'hidden'}, 'actions')));
  $('list').replaceChildren(...rows);
  setTabStop(rows[0]);

  if (!focused) return;
  const same = [...$('table').querySelectorAll('button')].find(button => button.ariaLabel === focused.ariaLabel);
  (same ?? (rows[place] ?? rows.at(-1))?.querySelector('button') ?? $('filter')).focus();
};

// showChoices fills the menu of columns. The id always stays, because it names the row.
export const showChoices = (offered, chosen) => $('choices').replaceChildren(...offered.map(column => make('label', {},
  Object.assign(make('input', {type: 'checkbox', value: column}),
    {checked: column === 'id' || chosen.includes(column), disabled: column === 'id'}), column)));

export const startTable = () => {
  $('list').addEventListener('focusin', event => setTabStop(event.target.closest('tr')));
  $('list').addEventListener('keydown', event => {
    const row = event.target.closest('tr');
    const to = {ArrowUp: row.previousSibling, ArrowDown: row.nextSibling, Home: $('list').firstChild, End: $('list').lastChild}[event.key];
    if (!to) return;
    event.preventDefault();
    to.querySelector('button').focus();
  });
};
