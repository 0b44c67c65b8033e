// The window on the run, and the ways to move it.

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
  rememberView();
  const took = performance.now() - began;
  const unseen = run.nodes.filter((_, node) => !isClient(node) && place.lanes[node]?.y + BAR > height).length;
  Object.assign(document.body.dataset, { drawn: scene.drawn, unseen, from: view.from, until: view.until, took: took.toFixed(2) });
  const summed = scene.traffic.reduce((sum, { count }) => sum + count, 0);
  const messages = [
    summed && `${messageCount(summed)} from these servers`,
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
  const evidence = find('evidence').offsetHeight;
  parent.postMessage({ from: view.from, until: view.until, scroll: view.scroll, plots: plotView, evidence }, '*');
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
  if (evidenceLines.length) chooseLine(0);
  else if (END > WIDE && faults.length) showFault(0);
  else showAll();
  if (run.chosen) show(...run.chosen);
}

/** Goes to the instant and the lane of a mark, and near enough to see what happened. */
function goTo({ at, node }) {
  if (scene.place.sides[node]) reveal([node]);
  const [from, until] = closeTo(at);
  const width = Math.min(view.until - view.from, (until - from) * 2);
  show(at - width / 2, at + width / 2);
}
