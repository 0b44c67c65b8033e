// The page: a window on the run that can be moved, what is wrong in words, and a list of what was noted.

const find = (id) => document.getElementById(id);

/** An element with text in it. Nothing that a run says is ever markup. */
function make(name, text = '', className = '') {
  const element = document.createElement(name);
  element.textContent = text;
  if (className) element.className = className;
  return element;
}

const stage = find('stage');
const painter = new Painter(find('scene'));
const glass = new Painter(find('hover'));
const view = { from: 0, until: END, scroll: 0, follows: false };
let scene = null;
let waiting = false;

/** Draws at most once a frame, however much is asked for. */
function redraw() {
  if (waiting) return;
  waiting = true;
  requestAnimationFrame(() => { waiting = false; draw(); });
}

function draw() {
  const began = performance.now();
  const { clientWidth: width, clientHeight: height } = stage;
  const place = layout(width, height, view.scroll);
  view.scroll = place.scroll;
  scene = compose(place, view.from, view.until);
  paint(painter, scene);
  glass.begin(width, height);
  showWindow();
  showPart();
  showRows();
  const took = performance.now() - began;
  const unseen = run.nodes.filter((_, node) => !isClient(node) && place.lanes[node]?.y + BAR > height).length;
  Object.assign(document.body.dataset, { drawn: scene.drawn, unseen, from: view.from, until: view.until, took: took.toFixed(2) });
  const counted = scene.traffic.reduce((sum, { count }) => sum + count, 0);
  const messages = [
    counted && `${messageCount(counted)} from these servers`,
    scene.arrows.length && `${messageCount(scene.arrows.length)} drawn`,
  ];
  find('drawn').textContent = [span(view.until - view.from), ...messages.filter(Boolean)].join(', ');
}

/** Moves the window, which is never much wider than the run nor narrower than some microseconds. */
function show(from, until) {
  const width = Math.min(Math.max(until - from, 20), END * 1.02);
  // A little room on both sides of the run, so that what stands at its ends can be read.
  view.from = Math.min(Math.max(from, -width * 0.01), END + width * (width < END ? 0.15 : 0.01) - width);
  view.until = view.from + width;
  redraw();
  tellNeighbour();
}

/** A run that stands beside another shows the same of it. */
function tellNeighbour() {
  if (parent === window || view.follows) return;
  parent.postMessage({ from: view.from, until: view.until, scroll: view.scroll, plots: plotView }, '*');
}

function zoom(by, around = (view.from + view.until) / 2) {
  show(around - (around - view.from) * by, around + (view.until - around) * by);
}

const pan = (share) => {
  const by = (view.until - view.from) * share;
  show(view.from + by, view.until + by);
};

const showAll = () => show(-END * 0.01, END * 1.01);

/** A window in which so many messages are sent before an instant, and some after it. */
function closeTo(at, many = 24) {
  const { sent, shown, count } = messages;
  let one = countWhile(count, (place) => sent[place] <= at) - 1;
  for (let left = many; one > 0 && left > 0; one -= 1) left -= shown[one];
  const before = Math.max(at - (sent[one] ?? 0), 2000);
  return [at - before, at + before * 0.25];
}

/** Scrolls to the first of some nodes, if it is not seen without. */
function reveal(nodes) {
  const place = layout(stage.clientWidth, stage.clientHeight, 0);
  const lanes = nodes.map((node) => place.lanes[node]).filter(Boolean);
  const top = Math.min(...lanes.map(({ y }) => y));
  const first = lanes.find(({ y }) => y === top);
  view.scroll = first && top + first.height > place.height ? top - place.top : 0;
}

/** Width of the widest window in which a fault can be told from what follows. */
const WIDE = 60e6;

/** Faults that the window was moved to: the first, the one after the last, and the window. */
const visited = { first: 0, next: 0, from: NaN };

/** Shows a fault and those that follow soon, with a little of the time before and after. */
function showFault(number) {
  const { from, parts } = faults[number];
  let { until } = faults[number];
  let next = number + 1;
  const margin = () => Math.min(WIDE / 4, Math.max(1e6, (until - from) / 2));
  while (next < faults.length && faults[next].from <= until + margin() && faults[next].until <= from + WIDE) {
    until = Math.max(until, faults[next].until);
    next += 1;
  }
  reveal(parts.flatMap(({ groups }) => groups.flat()));
  show(from - margin(), Math.min(until, from + WIDE) + margin());
  Object.assign(visited, { first: number, next, from: view.from });
}

/** Goes to the next fault or the one before; from the whole run to the first or the last. */
function stepFault(by) {
  const isAll = view.until - view.from > END;
  const middle = (view.from + view.until) / 2;
  let number = by > 0 ? faults.findIndex(({ from }) => isAll || from > middle)
    : faults.findLastIndex(({ until }) => isAll || until < middle);
  if (visited.from === view.from) number = by > 0 ? visited.next : visited.first - 1;
  if (faults[number]) showFault(number);
}

/** Opens the page at what it is about: the chosen part, the violation, or the first faults of a long run. */
function showOpening() {
  if (run.chosen) show(...run.chosen);
  else if (find('to-failure').hidden && END > WIDE && faults.length) showFault(0);
  else if (find('to-failure').hidden) showAll();
}

/** Goes to the instant and the lane of a mark, and near enough to see what happened. */
function goTo({ at, node }) {
  if (scene.place.sides[node]) reveal([node]);
  const [from, until] = closeTo(at);
  const width = Math.min(view.until - view.from, (until - from) * 2);
  show(at - width / 2, at + width / 2);
}

// What is wrong.

/** Looks at a piece of evidence: at the operations that it names, or else at the instant and the nodes. */
function accuse({ name, at }, line) {
  const ids = [...line.matchAll(/\B#(\d+)\b/g)].map((match) => Number(match[1]));
  charge.operations = new Set(ids.filter((id) => operationById.has(id)));
  const named = run.nodes.map((_, node) => node).filter((node) => finder(run.nodes[node])(line));
  // Where everybody is named, it begins with whom it is about.
  const first = (node) => line.search(new RegExp(`\\b${run.nodes[node]}\\b`));
  named.sort((a, b) => first(a) - first(b));
  charge.nodes = new Set(named.length > run.nodes.length / 3 ? named.slice(0, 1) : named);
  charge.at = at;
  charge.name = name.replaceAll('_', ' ');
}

function showFailure() {
  const all = [...charge.operations].map((id) => operationById.get(id));
  // What led to it long before is marked in the strip.
  const last = Math.max(...all.map((operation) => operation.until));
  const named = all.filter((operation) => operation.from > last - WIDE);
  reveal([...charge.nodes]);
  if (named.length) {
    const from = Math.min(...named.map((operation) => operation.from));
    const until = Math.max(...named.map((operation) => operation.until));
    const margin = Math.max(2000, (until - from) * 0.12);
    show(from - margin, until + margin);
  } else if (charge.at !== null) {
    show(...closeTo(charge.at));
  }
}

function showEvidence() {
  const box = find('evidence');
  box.hidden = !run.violations.length && !run.unknown.length && !run.compared;
  box.classList.toggle('passes', run.verdict === 'pass');
  if (run.verdict === 'pass') box.append(make('h2', 'no violation'));
  const lines = [];
  for (const violation of run.violations) {
    box.append(make('h2', `${violation.name.replaceAll('_', ' ')}: violated at ${seconds(violation.at)}`));
    for (const line of violation.evidence.split('\n').filter(Boolean)) {
      const paragraph = make('p');
      line.split(/(\B#\d+\b)/).forEach((part, odd) => paragraph.append(odd % 2 ? make('b', part) : part));
      const choose = () => {
        showPlots(false);
        accuse(violation, line);
        lines.forEach((other) => other.classList.toggle('on', other === paragraph && lines.length > 1));
        showFailure();
        showMap();
      };
      paragraph.addEventListener('click', choose);
      lines.push(paragraph);
      box.append(paragraph);
    }
  }
  run.unknown.forEach((why) => box.append(make('p', why)));
  find('untested').hidden = !run.untested.length || Boolean(run.compared);
  run.untested.forEach((gap) => find('untested').append(make('p', gap)));
  find('to-failure').hidden = !lines.length;
  find('to-fault').hidden = !faults.length;
  lines[0]?.click();
}

// The list of notes.

const ROW = 22;
/** Letters of the longest name. */
const NAME = Math.max(...run.nodes.map((name) => name.length));
let listed = notes;

const firstAfter = (at) => countWhile(listed.length, (one) => listed[one].at < at);

/** Only the rows that are seen exist. */
function showRows() {
  const [list, rows] = [find('list'), find('rows')];
  rows.style.height = `${listed.length * ROW}px`;
  rows.style.setProperty('--name', `${NAME}ch`);
  const first = Math.max(0, Math.floor(list.scrollTop / ROW) - 3);
  const seen = listed.slice(first, first + Math.ceil(list.clientHeight / ROW) + 6);
  rows.replaceChildren(...seen.map((mark, place) => {
    const row = make('div');
    const at = (mark.at / 1e6).toFixed(6).padStart(seconds(END).length - 1, '\u2007');
    row.append(make('time', at), make('b', mark.node === null ? '' : run.nodes[mark.node]), mark.text);
    row.style.top = `${(first + place) * ROW}px`;
    row.classList.toggle('away', mark.at < view.from || mark.at > view.until);
    row.classList.toggle('all', mark.node === null);
    row.classList.toggle('wrong', mark.node === null && mark.text.startsWith('VIOLATION'));
    row.title = mark.text;
    row.addEventListener('click', () => goTo(mark));
    return row;
  }));
}

/** The list follows the window, unless the pointer is over it. */
function followWindow() {
  const list = find('list');
  if (!list.matches(':hover')) list.scrollTop = (firstAfter(view.from) - 1) * ROW;
}

function step(by) {
  const middle = (view.from + view.until) / 2;
  const place = by > 0 ? firstAfter(middle + 1) : firstAfter(middle - 1) - 1;
  if (listed[place]) goTo(listed[place]);
}

// What is asked for.

function refine() {
  filter();
  listed = notes.filter((mark) => mark.shown);
  followWindow();
  showMap();
  redraw();
}

/** Largest number of chips. The search finds the others. */
const CHIPS = 120;

/** Chips that hide and show; with shift, one alone. Returns the function to call after another change of the set. */
function chips(box, all, set, label) {
  const buttons = all.slice(0, CHIPS).map((one) => {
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
      update();
    });
    button.setAttribute('aria-pressed', 'true');
    return button;
  });
  function update() {
    buttons.forEach((button, place) => button.setAttribute('aria-pressed', !set.has(all[place])));
    refine();
  }
  box.append(...buttons);
  return update;
}

/** A chip that hides the clients which the evidence does not name, or shows all again. */
function clientsChip(clients, update) {
  const button = make('button', 'all clients');
  button.title = 'Click to hide the clients that the evidence does not name, or to show all';
  button.setAttribute('aria-pressed', 'true');
  button.addEventListener('click', () => {
    const shows = button.getAttribute('aria-pressed') === 'false';
    const named = [...charge.nodes, ...[...charge.operations].map((id) => operationById.get(id).node)];
    clients.forEach((node) => (shows || named.includes(node) ? hidden.nodes.delete(node) : hidden.nodes.add(node)));
    button.setAttribute('aria-pressed', shows);
    update();
  });
  return button;
}

function showFilters() {
  const nodes = run.nodes.map((_, node) => node);
  const update = chips(find('nodes'), nodes, hidden.nodes, (node) => [run.nodes[node]]);
  find('nodes').prepend(clientsChip(nodes.filter(isClient), update));
  if (run.compared) {
    const isNamed = (node) => run.compared.some((evidence) => finder(run.nodes[node])(evidence.split('\n')[0]));
    nodes.filter((node) => isClient(node) && !isNamed(node)).forEach((node) => hidden.nodes.add(node));
    update();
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
  find('search').addEventListener('input', (event) => {
    wanted = event.target.value.trim();
    clearTimeout(typing);
    typing = setTimeout(refine, 150);
  });
}
