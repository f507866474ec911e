// The tandem commands that act on all users of a result, of which the table has only a page.

import {urlOf} from './api.js';
import {$, make} from './dom.js';

/**
 * shellWord quotes a text for a shell. A filter can come from a link, so nothing in it may run. Backslashes go outside
 * the quotes, because fish reads escapes within them.
 * @param {string} text
 * @returns {string}
 */
const shellWord = text => `'${text.replaceAll(/['\\]/g, "'\\$&'")}'`;

/**
 * showCommands offers the commands for a filter. Those that write need one, and are dry runs.
 * @param {string} filter as sent to the gateway, which may differ from what was typed
 * @param {boolean} mayWrite
 */
export const showCommands = (filter, mayWrite) => {
  if (/\p{Cc}/u.test(filter)) return; // a terminal would act on a pasted control character, even within quotes

  // With "=", a filter that starts with a minus is not taken for a flag.
  const selection = filter ? ` \\\n  --filter=${shellWord(filter)}` : '';
  const flags = `--gateway ${shellWord(urlOf('.').replace(/\/$/, ''))}${selection}`;
  const command = (title, text) => [make('p', {}, title), make('pre', {}, text)];

  const writes = filter && mayWrite;
  $('commands').replaceChildren(
    ...command('Export all these users:', `tandem export users.csv --attributes ${flags}`),
    ...!writes ? [] : [
      ...command('Set an attribute:', `tandem user update ${flags} --attributes '{"KEY":"VALUE"}' --dry-run`),
      ...command('Delete them:', `tandem user delete ${flags} --dry-run`),
      make('p', {}, 'Check the sample, then repeat the command without --dry-run.')]);
  $('bulk').textContent = writes ? 'Export or change all' : 'Export';
  $('bulk').hidden = false;
};
