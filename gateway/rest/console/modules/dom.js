// Creating and filling elements. To prevent script injection, all text is inserted as text, never as HTML.

export const $ = id => document.getElementById(id);

// make creates an HTML element.
export const make = (name, attributes = {}, ...children) => {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith('on')) element.addEventListener(key.slice(2), value);
    else if (key === 'hue') element.style.setProperty('--hue', value);
    else element.setAttribute(key, value);
  }
  element.append(...children);
  return element;
};

// draw creates an SVG element.
export const draw = (name, attributes, ...children) => {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [key, value] of Object.entries(attributes)) {
    if (key === 'hue') element.style.setProperty('--hue', value);
    else element.setAttribute(key, value);
  }
  element.append(...children);
  return element;
};

// withCode returns the parts of a message, with the commands that it quotes in backticks as code.
export const withCode = text => text.split('`').map((part, i) => i % 2 ? make('code', {}, part) : part);

// fill replaces an element's children, unless the data that they are rendered from has not changed.
const shown = new Map();
export const fill = (id, from, children) => {
  const key = JSON.stringify(from);
  if (shown.get(id) === key) return;
  shown.set(id, key);
  $(id).replaceChildren(...children());
};

// setText leaves an unchanged text alone, so that a screen reader does not announce it again.
export const setText = (id, text) => { if ($(id).textContent !== text) $(id).textContent = text; };
