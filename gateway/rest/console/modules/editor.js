// The dialog that shows, creates or changes a user.

import {readUser, request, updateUser, userOf} from './api.js';
import {pathTo, textAt, writeUnlessChanged} from './conditions.js';
import {confirmed, onDismiss} from './confirm.js';
import {$} from './dom.js';
import {editsIn, isText, typeChanges, updateFor} from './edits.js';
import {format, isObject, merged, parse, patchBetween, plain} from './json.js';
import {loadSession, session} from './session.js';

const fields = ['name', 'email', 'group'], inputs = $('user').elements;

// refuse shows why the form was not saved: below the field that caused it, or else above the buttons.
const refuse = (text, field = '') => {
  const message = $('refused'), input = inputs.namedItem(field.split('.')[0]);
  for (const other of inputs) {
    other.ariaInvalid = other === input ? 'true' : null;
    if (other === input) other.setAttribute('aria-errormessage', message.id);
    else other.removeAttribute('aria-errormessage');
  }
  (input?.closest('label') ?? $('times')).after(message);
  message.textContent = text;
  input?.focus();
  if (text) message.scrollIntoView({block: 'nearest'}); // Save can be pressed wherever the form is scrolled
};
let editing = null; // the stored user; null for a new one
let listed = null; // the user as the form was opened, without private attributes
let contested = []; // the paths of the edited values that someone else has changed since then

const isHidden = key => session.privateKeys.includes(key) && !editing.hasPrivate;

// A textarea turns every line end into \n.
const lineEnds = /\r\n?|\n/g;

// typed returns the value of a field in the form, with the line ends that the stored value has.
const typed = field => {
  if (field === 'group') return BigInt(inputs.group.value).toString();
  const ends = editing?.[field].match(lineEnds) ?? ['\n'];
  return inputs[field].value.replace(lineEnds, () => ends.length > 1 ? ends.shift() : ends[0]);
};
const editedFields = () => fields.filter(field => typed(field) !== editing?.[field]);

// editedAttributes returns the attributes to send: all for a new user, and otherwise a patch with only the edits.
const editedAttributes = () => {
  let tree;
  try {
    tree = parse(inputs.attributes.value.trim() ? inputs.attributes.value : '{}');
  } catch (e) { throw new Error(`attributes: ${e.message}`); }
  if (!isObject(tree)) throw new Error('attributes: expected a JSON object, such as {"role": "admin"}');
  if (!editing) return tree;

  // A hidden key cannot be deleted from the text, so null removes it.
  const removals = [...tree].filter(([key, value]) => value === 'null' && isHidden(key));
  for (const [key] of removals) tree.delete(key);
  return new Map([...patchBetween(editing.attributes, tree, 'attributes'), ...removals]);
};

const fitHeight = area => {
  const [least, most] = area === inputs.attributes ? [3, 12] : [1, 6];
  area.rows = Math.max(least, Math.min(most, area.value.split('\n').length));
};
const areas = $('user').querySelectorAll('textarea');

// load fills the form with a stored user, except for the fields to keep, and applies a patch to the attributes.
const load = (user, keep = [], patch = new Map()) => {
  editing = user;
  for (const field of ['id', ...fields]) if (user && !keep.includes(field)) inputs[field].value = user[field];
  const attributes = merged(user?.attributes, patch);
  for (const [key, value] of patch) if (isHidden(key)) attributes.set(key, value); // even a null
  inputs.attributes.value = attributes.size > 0 ? format(attributes, '\n') : '';
  areas.forEach(fitHeight);

  $('times').hidden = !user;
  for (const time of ['created', 'updated']) $(time).textContent = user?.[time] ?? 'unknown';
};

// rebase puts another version of the user beneath the edits.
const rebase = user => load(user, editedFields(), editedAttributes());

const saveButton = $('user').querySelector('[type=submit]'), cancelButton = $('user').querySelector('[value=cancel]');

const contents = () => JSON.stringify([...new FormData($('user'))]);
let opened = ''; // the contents before any edit
const hasEdits = () => $('edit').open && contents() !== opened;

const leave = async () => {
  if (hasEdits() && !await confirmed('Discard your edits?', 'They have not been saved.', 'Discard', 'Keep editing')) return;
  $('edit').close();
};

// offer adapts the form to what the role may do.
const offer = ({mayWrite, mayUsePrivate, privateKeys}) => {
  for (const field of [...fields, 'attributes']) inputs[field].readOnly = !mayWrite;
  for (const element of [saveButton, $('hint'), $('attributes-hint')]) element.hidden = !mayWrite;
  cancelButton.textContent = mayWrite ? 'Cancel' : 'Close';
  $('edit-title').textContent = !mayWrite ? 'User' : editing ? 'Change user' : 'New user';

  const keys = privateKeys.join(', '), isShown = editing?.hasPrivate;
  const advice = !mayUsePrivate ? 'Seeing or changing them needs a token with the permission private.'
    : mayWrite ? 'Saving leaves them alone, unless you type one.' : '';
  const hasValue = key => (editing.attributes.get(key) ?? 'null') !== 'null';
  $('private').hidden = privateKeys.length === 0;
  $('reveal').hidden = !editing || isShown || !mayUsePrivate;
  $('private-hint').textContent = !isShown ? `Private attributes are not shown: ${keys}. ${advice}`
    : `Private attributes are shown. This user has ${privateKeys.filter(hasValue).join(', ') || 'none'}.`;
};

// reveal adds the private attributes to the form. The other values stay as they were shown, since edits rest on them.
const reveal = async () => {
  const stored = editing, [current] = await Promise.all([readUser(stored.id, true), loadSession()]);
  if (editing !== stored || saveButton.ariaDisabled) return;
  const isPrivate = ([key]) => session.privateKeys.includes(key), wasEdited = hasEdits();
  rebase({...stored, hasPrivate: true, attributes: new Map([...[...current.attributes].filter(isPrivate),
    ...[...stored.attributes].filter(member => !isPrivate(member))])});
  if (!wasEdited) opened = contents();
  offer(session);
  refuse('');
  inputs.attributes.setSelectionRange(0, 0); // they come first
  inputs.attributes.focus();
};

// editUser opens the form for a stored user, or for a new one if id is empty. Once the form has been saved, it calls
// onSaved with the user and a message.
export const editUser = async (id, onSaved) => {
  const user = id ? await readUser(id) : null;
  await loadSession();
  $('user').onsubmit = event => submit(event, onSaved);
  $('user').reset();
  load(listed = user);
  contested = [];
  inputs.id.readOnly = Boolean(user);
  offer(session);
  opened = contents();
  refuse('');
  $('edit').showModal();
  if (user) inputs.name.focus();
};

// mayOverwrite asks before a patch replaces or removes private attributes. Without the permission, the gateway refuses
// it anyway.
const mayOverwrite = patch => {
  const keys = session.privateKeys.filter(key => patch.has(key));
  if (keys.length === 0 || !session.mayUsePrivate) return true;
  const effects = keys.map(key => patch.get(key) === 'null' ? `The private attribute ${key} will be removed.`
    : `The private attribute ${key} will be stored as you typed it${isText(patch.get(key)) ? ', without hashing' : ''}.`);
  return confirmed(`Overwrite ${keys.join(', ')}?`, effects.join('\n'), 'Overwrite', 'Keep editing');
};

const mayChangeTypes = changes => changes.length === 0 || confirmed(`Change the type of ${changes.length > 1 ? 'these values' : 'a value'}?`,
  [...changes, 'An application that expects the old type may fail.'].join('\n'), 'Change type', 'Keep editing');

const abridged = text => text.replace(/^(.{100}).+/su, '$1…');

// update sends edits, unless someone else has changed one of the premises. Then it reloads whatever was not edited, and
// throws. A value may never stay still, such as a counter, so after a second conflict the person can give it up.
const update = async (stored, edits, premises) => {
  const write = condition => updateUser(updateFor(stored.id, edits, !condition.etag), condition);
  const error = await writeUnlessChanged(stored, premises, write).then(() => null, error => error);
  if (!error) return;
  const {current, changed, unstated = []} = error, doubtful = changed ?? unstated, paths = doubtful.map(pathTo);
  if (doubtful.length === 0 || editing !== stored) throw error;

  const reason = changed ? `${error.message}: ${changed.map(p => `${pathTo(p)} is now ${abridged(textAt(current, p))}`).join('; ')}.`
    : 'This user is written so often that a change of the same value at the moment of saving could go unnoticed.';
  const mayInsist = doubtful.every(p => premises.includes(p) && (!changed || contested.includes(pathTo(p))));
  if (mayInsist && await confirmed(`Overwrite ${paths.join(', ')}?`, reason, 'Overwrite', 'Keep editing')) {
    for (const edit of doubtful) edit.merges = false;
    return update(stored, edits, premises.filter(premise => !doubtful.includes(premise)));
  }
  if (!changed) throw error;

  contested.push(...paths);
  rebase(current);
  offer(session);
  throw new Error(`${reason} Nothing was saved. What you did not edit is now current; save again to apply your edits.`);
};

// save sends the edits, and returns the user and a message, or null if it was called off.
const save = async () => {
  const stored = editing, before = listed; // the form may be closed and reopened during a request
  const edited = editedFields(), attributes = editedAttributes(), id = inputs.id.value.trim();
  if (edited.length === 0 && attributes.size === 0) return [before, `${id} is unchanged`];
  const values = edited.map(field => [field, field === 'group' ? typed(field) : JSON.stringify(typed(field))]);

  try {
    if (!stored) {
      const tree = new Map([...id ? [['id', JSON.stringify(id)]] : [], ...values]);
      if (attributes.size > 0) tree.set('attributes', attributes);
      const user = userOf((await request('POST', '?include=meta', {body: format(tree)})).body);
      return [user, `${user.id} saved`];
    }

    await loadSession();
    if (editing !== stored) return null;
    if (!await mayChangeTypes(typeChanges(stored.attributes, attributes)) || !await mayOverwrite(attributes)) return null;

    const edits = [...values.map(([field, value]) => ({keys: [field], value})), ...editsIn(attributes, stored.attributes)];
    await update(stored, edits, edits.filter(({keys}) => !isHidden(keys[1]))); // nobody decides on a value that is hidden
    return [await readUser(id).catch(() => before), `${id} saved`];
  } catch (e) {
    if (e.element) {
      const [, key, index] = e.element.split('.');
      const elements = plain(attributes.get(key) ?? stored.attributes.get(key)); // a move to another group sends none
      if (elements) e.message = `Another user has ${JSON.stringify(elements[index])} in ${key}.`;
    }
    throw e;
  }
};

const submit = async (event, onSaved) => {
  event.preventDefault();
  if (saveButton.hidden || saveButton.ariaDisabled) return; // a second click could create a second user
  refuse('');
  saveButton.ariaDisabled = 'true'; // a disabled button would lose the focus, and the dialog miss an Escape
  const before = listed, saved = await save().catch(problem => refuse(problem.message, problem.field));
  saveButton.ariaDisabled = null;
  if (!saved) return;
  if (listed === before) $('edit').close();
  onSaved(...saved);
};

export const startEditor = () => {
  cancelButton.addEventListener('click', leave);
  onDismiss($('edit'), leave);
  $('reveal').addEventListener('click', () => reveal().catch(problem => refuse(problem.message)));
  $('edit').addEventListener('close', () => { if (!$('edit').open) load(null); }); // private values leave the page
  addEventListener('beforeunload', event => { if (hasEdits()) event.preventDefault(); });

  for (const area of areas) {
    area.addEventListener('input', () => fitHeight(area));
    area.addEventListener('keypress', e => {
      if (e.key !== 'Enter' || e.shiftKey || area === inputs.attributes) return;
      e.preventDefault();
      saveButton.click();
    });
  }
};
