// The dialog that shows, creates or changes a user.

import {readUser, request, userOf} from './api.js';
import {confirmed, onDismiss} from './confirm.js';
import {$} from './dom.js';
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
  return editing ? patchBetween(editing.attributes, tree, 'attributes') : tree;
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
  inputs.attributes.value = attributes.size > 0 ? format(attributes, '\n') : '';
  areas.forEach(fitHeight);

  $('times').hidden = !user;
  for (const time of ['created', 'updated']) $(time).textContent = user?.[time] ?? 'unknown';
};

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

  const advice = mayUsePrivate ? 'Saving leaves them alone, unless you type one.' : 'Your token cannot change them.';
  $('private-hint').textContent = privateKeys.length === 0 ? ''
    : `Private attributes are not shown: ${privateKeys.join(', ')}. ${mayWrite ? advice : ''}`;
};

// editUser opens the form for a stored user, or for a new one if id is empty. Once the form has been saved, it calls
// onSaved with the user and a message.
export const editUser = async (id, onSaved) => {
  const user = id ? await readUser(id) : null;
  await loadSession();
  $('user').onsubmit = event => submit(event, onSaved);
  $('user').reset();
  load(user);
  inputs.id.readOnly = Boolean(user);
  offer(session);
  opened = contents();
  refuse('');
  $('edit').showModal();
  if (user) inputs.name.focus();
};

// mayOverwrite asks before a patch replaces private attributes. Without the permission, the gateway refuses it anyway.
const mayOverwrite = async patch => {
  await loadSession();
  const keys = session.privateKeys.filter(key => patch.has(key));
  if (keys.length === 0 || !session.mayUsePrivate) return true;
  return confirmed(`Overwrite ${keys.join(', ')}?`, 'The user may have a private value there, such as a hash. '
    + 'What you typed is stored as it is, without hashing.', 'Overwrite', 'Keep editing');
};

// save sends the edits, and returns the user and a message, or null if it was called off. If the user has changed
// meanwhile, it reloads whatever was not edited, and throws.
const save = async () => {
  const edited = editedFields(), attributes = editedAttributes(), id = inputs.id.value.trim();
  if (edited.length === 0 && attributes.size === 0) return [editing, `${id} is unchanged`];

  const tree = new Map(id ? [['id', JSON.stringify(id)]] : []);
  for (const field of edited) tree.set(field, field === 'group' ? typed(field) : JSON.stringify(typed(field)));
  if (attributes.size > 0) tree.set('attributes', attributes);
  const stored = editing; // the form may be closed and reopened during the next request
  if (stored && attributes.size > 0 && !await mayOverwrite(attributes)) return null;
  if (editing !== stored || !$('edit').open) return null;

  try {
    const user = userOf((await request(editing ? 'PUT' : 'POST', '?include=meta',
      {body: format(tree), headers: editing && {'If-Match': editing.etag}})).body);
    return [user, `${user.id} saved`];
  } catch (e) {
    if (e.element) {
      const [, key, index] = e.element.split('.');
      const elements = plain(attributes.get(key) ?? stored.attributes.get(key)); // a move to another group sends none
      if (elements) e.message = `Another user has ${JSON.stringify(elements[index])} in ${key}.`;
    }
    if (e.status !== 412) throw e;
    load(await readUser(id), edited, attributes);
    throw new Error('This user was changed meanwhile. What you did not edit is now current; save again to apply your edits.');
  }
};

const submit = async (event, onSaved) => {
  event.preventDefault();
  if (saveButton.hidden || saveButton.ariaDisabled) return; // a second click could create a second user
  refuse('');
  saveButton.ariaDisabled = 'true'; // a disabled button would lose the focus, and the dialog miss an Escape
  const saved = await save().catch(problem => refuse(problem.message, problem.field));
  saveButton.ariaDisabled = null;
  if (!saved) return;
  $('edit').close();
  onSaved(...saved);
};

export const startEditor = () => {
  cancelButton.addEventListener('click', leave);
  onDismiss($('edit'), leave);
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
