// The whole run in a strip, and what of it the page holds.

function showMap() {
  const { clientWidth: width, clientHeight: height } = find('overview');
  const map = new Painter(find('map'));
  map.begin(width, height);
  const x = (at) => (at / END) * width;
  leftOut(0, END).forEach(({ from, until }) => map.fill('beyond', x(from), 0, x(until) - x(from), height));
  const columns = new Float64Array(Math.ceil(width / 2) + 1);
  const steps = [traffic.sent, ...(showsOutline() ? [outline.sent] : [])];
  steps.flat().forEach((counts) => counts.forEach((count, step) => spread(columns, count, x(step * STEP) / 2, x((step + 1) * STEP) / 2)));
  const most = columns.reduce((most, count) => Math.max(most, count), 1);
  columns.forEach((count, column) => {
    const tall = Math.sqrt(count / most) * (height - 14);
    map.fill('traffic', column * 2, height - tall, 1.5, tall);
  });
  faults.forEach(({ from, until, row }) => {
    map.fill('fault-line', x(from), 1 + (row % 3) * 4, Math.max(3, x(until) - x(from)), 3);
  });
  rivalries.forEach(({ from, until }) => map.fill('rivalry', x(from), 13, Math.max(2, x(until) - x(from)), 3));
  lostWrites.forEach(({ at }) => map.fill('lost-write-line', x(at), height - 10, 1.5, 10));
  run.violations.forEach(({ at }) => map.fill('violation', Math.min(width - 3, x(at) - 1), 0, 3, height));
  charge.operations.forEach((id) => map.fill('violation', x(operationById.get(id).from) - 1, 0, 2, height));
}

/** Adds a count to the columns from one place to another, to each its share. */
function spread(columns, count, from, until) {
  if (!count) return;
  for (let column = Math.floor(from); column < until && column < columns.length; column += 1) {
    columns[column] += (count * (Math.min(until, column + 1) - Math.max(from, column))) / (until - from);
  }
}

function showWindow() {
  const style = find('window').style;
  const [left, right] = [view.from, view.until].map((at) => Math.min(100, Math.max(0, (at / END) * 100)));
  style.left = `${left}%`;
  style.width = `${right - left}%`;
  followWindow();
}

/** Says whether the page holds each event of the window, and which command makes a page that does. */
function showPart() {
  const part = find('part');
  part.hidden = !run.kept;
  if (!run.kept) return;
  const isWhole = leftOut(view.from, view.until).length === 0;
  // A page of a wider part would have to leave out events again.
  const isWide = view.until - view.from > WIDE * 1.5;
  part.querySelector('span').textContent = isWhole ? 'The page holds each event of this window.'
    : isWide ? 'Events on shaded ground are only counted. Zoom in there for the command that shows each.'
      : 'Events on shaded ground are only counted. To see each:';
  const at = (time, round) => `${(round(time / 1e3) / 1e3).toFixed(3)}s`;
  const [from, until] = [Math.max(0, view.from), Math.min(END, view.until)];
  find('part-command').textContent = `${run.page_command} --from ${at(from, Math.floor)} --until ${at(until, Math.ceil)}`;
  for (const id of ['part-command', 'copy-part']) find(id).hidden = isWhole || isWide;
}
