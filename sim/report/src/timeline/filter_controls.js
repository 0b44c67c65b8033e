// The search box and the chips that hide nodes and kinds of messages.

/** For each chip, a function that tells whether it is pressed. */
const chipStates = new Map();

function describeFound() {
  if (!wanted) return '';
  const counts = [
    [operations.filter(({ shown }) => shown).length, operations.length, 'operation'],
    [messages.before[messages.count], messages.count, 'message'],
    [marks.filter(({ found }) => found).length, marks.length, 'event'],
  ].filter(([found]) => found);
  if (!counts.length) return `nothing ${run.kept ? 'that the page holds ' : ''}matches “${wanted}”`;
  return counts.map(([found, all, noun]) => `${found.toLocaleString('en')} of ${counted(all, noun)}`).join(', ');
}

/** Brings the whole page in line with the search box and the hidden nodes and kinds. */
function refine() {
  wanted = find('search').value.trim();
  filter();
  chipStates.forEach((isPressed, button) => button.setAttribute('aria-pressed', isPressed()));
  find('found').textContent = describeFound();
  listed = notes.filter((mark) => mark.shown);
  showSteps();
  followWindow();
  showMap();
  redraw();
}

function clearSearch() {
  find('search').value = '';
  refine();
}

/** Largest number of chips. The search finds the others. */
const CHIPS = 120;

/** Chips that hide and show; with shift, one alone. */
function chips(box, all, set, label) {
  for (const one of all.slice(0, CHIPS)) {
    const button = make('button');
    button.append(...label(one));
    button.title = 'Click to hide or show, shift-click to see it alone';
    button.addEventListener('click', (event) => {
      const alone = set.size === all.length - 1 && !set.has(one);
      if (event.shiftKey) {
        set.clear();
        if (!alone) all.forEach((other) => other !== one && set.add(other));
      } else if (!set.delete(one)) {
        set.add(one);
      }
      refine();
    });
    chipStates.set(button, () => !set.has(one));
    box.append(button);
  }
}

/** A chip that hides the clients which the evidence does not name, or shows all again. */
function clientsChip(clients) {
  const button = make('button', 'all clients');
  const showsAll = () => clients.every(isUnhidden);
  button.title = 'Click to hide the clients that the evidence does not name, or to show all';
  button.addEventListener('click', () => {
    const hides = showsAll();
    clients.forEach((node) => (hides && !charge.nodes.has(node) ? hidden.nodes.add(node) : hidden.nodes.delete(node)));
    refine();
  });
  chipStates.set(button, showsAll);
  return button;
}

function startFilters() {
  const nodes = run.nodes.map((_, node) => node);
  find('nodes').append(clientsChip(nodes.filter(isClient)));
  chips(find('nodes'), nodes, hidden.nodes, (node) => [run.nodes[node]]);
  if (run.compared) {
    const isNamed = (node) => run.compared.some((evidence) => finder(run.nodes[node])(evidence.split('\n')[0]));
    nodes.filter((node) => isClient(node) && !isNamed(node)).forEach((node) => hidden.nodes.add(node));
  }
  chips(find('kinds'), kindsByCount, hidden.kinds, (kind) => {
    const dot = make('i');
    dot.style.background = `var(--${kindColour(kind)})`;
    return [dot, run.kinds[kind].replaceAll('_', ' '), make('small', `${kindCounts[kind].toLocaleString('en')}${run.kept ? '+' : ''}`)];
  });
  const keys = new Set(operations.flatMap(({ request }) => request.match(/\bk\d+\b/g) ?? []));
  const inOrder = [...keys].sort((a, b) => a.slice(1) - b.slice(1)).slice(0, 200);
  find('keys').append(...inOrder.map((key) => Object.assign(make('option'), { value: key })));
  // A long run takes a moment to look through: that can wait for the end of the word.
  let typing = 0;
  find('search').addEventListener('input', () => {
    clearTimeout(typing);
    typing = setTimeout(refine, 150);
  });
  refine();
}
