// The plots in the page: their legends, the values under the pointer, and the way from them into the timeline.

const plotPainter = new Painter(find('plot'));
const plotGlass = new Painter(find('plot-hover'));
let plotSheet = null;
let plotsWait = false;

function redrawPlots() {
  rememberView();
  if (plotsWait) return;
  plotsWait = true;
  requestAnimationFrame(() => { plotsWait = false; drawPlots(); });
}

function drawPlots() {
  if (!plotView.shown || !plotted) return;
  const { clientWidth: width, clientHeight: height } = find('sheet');
  [plotPainter, plotGlass].forEach((layer) => layer.begin(width, height));
  plotSheet = layOutPlots(Math.max(width, 200), height);
  find('rate-about').textContent = `in intervals of ${span(plotSheet.interval)}`;
  paintPlots(plotPainter, plotSheet);
}

/** Shows the plots, or else the timeline. */
function showPlots(shown) {
  if (shown !== plotView.shown) hideTip();
  plotView.shown = shown;
  find('plots').hidden = !shown;
  document.body.classList.toggle('plotted', shown);
  find('to-plots').setAttribute('aria-pressed', shown);
  find('to-timeline').setAttribute('aria-pressed', !shown);
  redrawPlots();
  tellNeighbour();
}

const togglePlots = () => showPlots(!plotView.shown);

/** Moves the window of the plots, which is never narrower than a few steps. */
function movePlots(from, until) {
  const whole = END * 1.01;
  const width = Math.min(Math.max(until - from, (plotted?.step ?? 1) * 10), whole);
  plotView.from = Math.max(0, Math.min(from, whole - width));
  plotView.until = plotView.from + width;
  hideTip();
  redrawPlots();
  tellNeighbour();
}

function zoomPlots(by, around = (plotView.from + plotView.until) / 2) {
  const isNarrowest = plotView.until - plotView.from <= (plotted?.step ?? 1) * 10.01;
  if (by > 1 || !isNarrowest) movePlots(around - (around - plotView.from) * by, around + (plotView.until - around) * by);
}

function panPlots(share) {
  const by = (plotView.until - plotView.from) * share;
  movePlots(plotView.from + by, plotView.until + by);
}

/** Takes the window of the run beside this one, even beyond the end of this one, so that both have the same axis. */
function followPlots({ shown, from, until }) {
  Object.assign(plotView, { from, until });
  showPlots(shown);
}

const PLOT_KEYS = {
  ArrowLeft: () => panPlots(-0.2), ArrowRight: () => panPlots(0.2), a: () => panPlots(-0.2), d: () => panPlots(0.2),
  ArrowUp: () => find('plots').scrollBy(0, -40), ArrowDown: () => find('plots').scrollBy(0, 40),
  '+': () => zoomPlots(0.6), '=': () => zoomPlots(0.6), w: () => zoomPlots(0.6), '-': () => zoomPlots(1 / 0.6), s: () => zoomPlots(1 / 0.6),
  0: () => movePlots(0, Infinity), Escape: () => hideTip(),
};

/** A title with a chip for each series, which hides and shows it. */
function legendOf(title, about, all) {
  const legend = make('div', '', 'legend chips');
  legend.append(make('h2', title), about);
  for (const series of all) {
    const button = make('button');
    button.append(swatchOf(series), series.name, make('small', series.count?.toLocaleString('en')));
    button.title = 'Click to hide or show';
    button.setAttribute('aria-pressed', series.shown);
    button.addEventListener('click', () => {
      series.shown = !series.shown;
      button.setAttribute('aria-pressed', series.shown);
      redrawPlots();
    });
    legend.append(button);
  }
  return legend;
}

function showLegends() {
  if (!plotted) return;
  find('sheet').querySelectorAll('.legend').forEach((legend) => legend.remove());
  if (faultGroups.length) find('sheet').append(legendOf('Faults', make('small'), faultGroups));
  for (const { title, about, points, lines, area } of panels) {
    const words = make('small', about);
    if (lines) words.id = 'rate-about';
    find('sheet').append(legendOf(title, words, [points, lines, area].flat().filter(Boolean)));
  }
  redrawPlots();
}

/** What is at a place of the plots: the panel, the nearest point, and the faults of that time. */
function underPlots(x, y) {
  const { at, boxes, groups } = plotSheet;
  const box = boxes.find(({ top, bottom }) => y >= top && y <= bottom);
  let [dot, least] = [null, 8];
  for (const one of box?.dots ?? []) {
    const far = Math.hypot(one.x - x, one.y - y);
    if (far < least) [dot, least] = [one, far];
  }
  const spans = groups.flatMap((group) => group.spans.filter(({ from, until }) => from <= at(x + 2) && until >= at(x - 2)));
  return { box, dot, struck: [...new Set(spans.map(({ fault }) => fault))] };
}

function describeDot({ series, point: [at, took, count] }, { began }) {
  const others = count > 1 ? `, ${took === null ? 'one' : 'the slowest'} of ${count.toLocaleString('en')} alike` : '';
  return `${series.name}${took === null ? '' : ` after ${span(took)}`}${others}\n${began} at ${seconds(at)}`;
}

function describePlots({ box, dot, struck }, at) {
  const valueAt = (values) => values?.find(({ from, until }) => from <= at && at <= until);
  const rates = (box?.lines ?? []).map(({ series, values }) => ({ name: series.name, ...valueAt(values) })).filter(({ until }) => until);
  const backlog = valueAt(box?.backlog);
  return [
    dot && describeDot(dot, box.panel),
    rates.length && [`${span(rates[0].from)} to ${span(rates[0].until)}`, ...rates.map(({ name, value }) => `${name}: ${figure(value)}/s`)].join('\n'),
    backlog && `backlog: up to ${figure(backlog.value)}`,
    ...struck.slice(0, 4).map(describeFault),
    struck.length > 4 && `and ${struck.length - 4} more faults`,
  ].filter(Boolean).join('\n\n');
}

function clearPlotGlass() {
  plotGlass.begin(find('sheet').clientWidth, find('sheet').clientHeight);
  hideTip();
}

function pointAtPlots(event, x, y) {
  const { faultTop, bottom, at } = plotSheet;
  const found = underPlots(x, y);
  plotGlass.line('muted', x, faultTop, x, bottom, 0.5);
  const time = span(at(x));
  const width = plotGlass.width(time);
  plotGlass.fill('paper', x - width / 2 - 8, bottom + 5, width + 16, 16);
  plotGlass.text(time, x - width / 2, bottom + 13, 'ink');
  if (found.dot) {
    takeColour(plotGlass.pen, { hue: 'ink' });
    paintPoint(plotGlass.pen, { shape: 0, outcome: 'open' }, found.dot.x, found.dot.y, 6);
  }
  const text = describePlots(found, at(x));
  if (text) showTip(text, event);
}

/** Goes to the timeline: to the whole of the operation or write at a place, or else to the time around it. */
function leavePlotsAt(x, y) {
  const [at, took] = underPlots(x, y).dot?.point ?? [Math.min(END, plotSheet.at(x)), null];
  const margin = took ? Math.max(2000, took * 0.2) : (plotView.until - plotView.from) / 200;
  leavePlots(at - margin, at + (took ?? 0) + margin);
}

function leavePlots(from, until) {
  showPlots(false);
  show(from, until);
}

function listenToPlots() {
  const [sheet, surface] = [find('sheet'), find('plot-hover')];
  const placeOf = ({ clientX, clientY }) => {
    const { left, top } = sheet.getBoundingClientRect();
    return [Math.min(plotSheet.right, Math.max(plotSheet.left, clientX - left)), clientY - top];
  };
  const listen = (name, handle) => surface.addEventListener(name, (event) => {
    if (!plotSheet) return;
    clearPlotGlass();
    handle(event, ...placeOf(event));
  }, { passive: false });
  /** Where a drag began. */
  let start = null;
  const isDrag = (x) => start !== null && Math.abs(x - start) >= 4;
  listen('pointerdown', (event, x) => {
    if (event.button) return;
    start = x;
    surface.setPointerCapture(event.pointerId);
  });
  listen('pointermove', (event, x, y) => {
    if (!isDrag(x)) return pointAtPlots(event, x, y);
    const { at, faultTop, bottom } = plotSheet;
    const [left, right] = [Math.min(start, x), Math.max(start, x)];
    plotGlass.fill('backlog', left, faultTop, right - left, bottom - faultTop);
    return showTip(`${span(at(left))} to ${span(at(right))}`, event);
  });
  listen('pointerup', (_, x, y) => {
    if (isDrag(x)) leavePlots(plotSheet.at(Math.min(start, x)), plotSheet.at(Math.max(start, x)));
    else if (start !== null) leavePlotsAt(x, y);
    start = null;
  });
  for (const name of ['pointerleave', 'pointercancel']) listen(name, () => { start = null; });
  listen('wheel', (event, x) => {
    // Over the axis the wheel scrolls, as it does over the names of the timeline.
    if (x === plotSheet.left) return;
    event.preventDefault();
    const lines = event.deltaMode ? 30 : 1;
    if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) panPlots(((event.deltaX || event.deltaY) * lines) / sheet.clientWidth);
    else zoomPlots(Math.exp(event.deltaY * lines * 0.0018), plotSheet.at(x));
  });
  new ResizeObserver(drawPlots).observe(sheet);
}

function startPlots() {
  find('plot-notes').textContent = plotNotes().join('\n');
  find('sheet').hidden = !plotted;
  find('to-plots').addEventListener('click', () => showPlots(true));
  find('to-timeline').addEventListener('click', () => showPlots(false));
  showLegends();
  listenToPlots();
  showPlots(run.opens_on_plots);
}
