// What the table of users shows. It is kept in the page's URL, so that reloading, going back and sharing a link work.

import {queryOf} from './api.js';

// A comma inside a quoted key does not end a column.
const splitColumns = text => text?.match(/(?:"(?:[^"\\]|\\.)*"|[^,"])+/g) ?? null;

// readView returns the view in the URL. Its columns default to the last choice, and are null if there was none.
export const readView = () => {
  const query = new URLSearchParams(location.search), page = Number(query.get('page'));
  return {filter: query.get('filter') ?? '', order: query.get('order_by') ?? '',
    page: Number.isSafeInteger(page) && page > 1 ? page : 1,
    columns: splitColumns(query.get('columns') ?? localStorage.getItem('columns'))};
};

// writeView puts a view into the URL, as a new entry of the browser's history unless it replaces the current one.
export const writeView = ({filter, order, page, columns}, replaces) => {
  const query = queryOf({filter, order_by: order, page: page > 1 && page, columns: columns?.join()}).replaceAll('%2C', ',');
  if (query !== location.search) history[replaces ? 'replaceState' : 'pushState'](null, '', query);
};

export const rememberColumns = columns => localStorage.setItem('columns', columns.join());
