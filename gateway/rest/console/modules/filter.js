// The filter box.

import {$, make} from './dom.js';
import {sentence} from './units.js';

export const clearFilterError = () => {
  $('filter').ariaInvalid = null;
  $('filter-error').replaceChildren();
};

// showFilterError quotes a filter with the word marked at which the gateway stopped, and puts the caret there. The
// position counts code points from 1.
export const showFilterError = (text, {position, reason}) => {
  const box = $('filter'), before = [...text].slice(0, position - 1).join('');
  const [, word, after] = text.slice(before.length).match(/^(\S*)(.*)$/s);
  box.ariaInvalid = 'true';
  $('filter-error').replaceChildren(make('code', {}, before, make('mark', {}, word || ' '), after), sentence(reason));
  if (box.value !== text) return; // someone has typed on, or searchFor has rewritten the text
  box.focus();
  box.setSelectionRange(before.length, before.length);
};

// startFilter calls find with each text that is submitted.
export const startFilter = find => {
  const box = $('filter');
  $('find').addEventListener('submit', event => {
    event.preventDefault();
    find(box.value);
  });
  $('all').addEventListener('click', () => {
    find(box.value = '');
    box.focus();
  });
  $('examples').addEventListener('click', ({target}) => {
    if (!target.matches('button')) return;
    const typed = box.value.trim(), hasOr = /\bOR\b/.test(typed); // AND and OR mix only with parentheses
    box.value = [hasOr ? `(${typed})` : typed, target.textContent].filter(Boolean).join(' AND ');
    $('examples').hidePopover();
    box.focus();
  });
  document.addEventListener('keydown', event => {
    if (event.key !== '/' || event.target.closest('#filter, dialog')) return;
    event.preventDefault();
    box.focus();
    box.select();
  });
};
