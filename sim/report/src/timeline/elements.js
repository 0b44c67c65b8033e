// Elements of the page.

const find = (id) => document.getElementById(id);

/** An element with text in it. Nothing that a run says is ever markup. */
function make(name, text = '', className = '') {
  const element = document.createElement(name);
  element.textContent = text;
  if (className) element.className = className;
  return element;
}

/** Lets an element act on a click, Enter and Space. Unlike that of a button, its text can be selected. */
function pressable(element, act) {
  element.tabIndex = 0;
  element.role = 'button';
  element.addEventListener('click', act);
  element.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    act();
  });
  return element;
}

/** A row of a list: when, where and what. */
function makeRow(at, name, text, act) {
  const row = make('div', '', 'row');
  const time = (at / 1e6).toFixed(6).padStart(seconds(END).length - 1, '\u2007');
  row.append(make('time', time), make('b', name), text);
  row.title = text;
  return pressable(row, act);
}
