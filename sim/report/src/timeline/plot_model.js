// The plots over time: their series, and the values of each in a window.

const plotted = run.plots;
const replication = plotted?.replication;

/** Whether the plots are seen, and their window, which is not that of the timeline. */
const plotView = { shown: false, from: 0, until: END * 1.01 };

const figure = (value) => (value >= 100 ? Math.round(value) : +value.toPrecision(3)).toLocaleString('en', { maximumFractionDigits: 6 });
const total = (counts) => counts.reduce((sum, count) => sum + count, 0);
const largest = (values, least = 0) => values.reduce((most, value) => Math.max(most, value), least);

/** The least of 1, 2, 5, 10, 20 and so on that is not below a number. */
function roundUp(least) {
  const power = 10 ** Math.floor(Math.log10(least));
  return [1, 2, 5, 10].map((by) => by * power).find((round) => round >= least);
}

/** Series of points. Those that went well come first, so that the others are drawn on top. */
function pointSeries(scatter, style) {
  const all = (scatter?.series ?? []).map((series) => ({
    ...series,
    ...style(series),
    count: total(series.points.map((point) => point[2])),
    isUsual: !['failed', 'unknown', 'open'].includes(series.outcome),
    shown: true,
  }));
  return all.sort((a, b) => b.isUsual - a.isUsual || b.count - a.count);
}

/** The shape tells the kind of an operation. The colour does too, unless it tells that the operation did not succeed. */
const operationKinds = [...new Set(plotted?.latency.series.map(({ kind }) => kind))];
const latencySeries = pointSeries(plotted?.latency, ({ kind, outcome }) => {
  const shape = operationKinds.indexOf(kind);
  const hue = { ok: `plot-${shape % 6}`, open: 'ink' }[outcome] ?? `plot-${outcome}`;
  return { shape, hue, name: `${kind} ${outcome === 'open' ? 'never answered' : outcome}` };
});

const lagSeries = pointSeries(replication?.lag, ({ outcome }) => ({
  replicated: { shape: 0, hue: 'plot-2', name: 'replicated' },
  replaced: { shape: 1, hue: 'plot-3', name: 'replaced by a newer write' },
  open: { shape: 2, hue: 'ink', name: 'never reached every replica' },
}[outcome]));

/** Series of counts. A line of zeros is drawn only where that is news. */
const rateSeries = [
  { name: 'operations ok', hue: 'plot-0', counts: plotted?.ok, always: true },
  { name: 'failed', hue: 'plot-failed', counts: plotted?.failed },
  { name: 'unknown', hue: 'plot-unknown', counts: plotted?.unknown },
  { name: 'writes acknowledged', hue: 'plot-1', counts: replication?.acknowledged, dash: [4, 3] },
  { name: 'writes replicated', hue: 'plot-2', counts: replication?.replicated, always: true, bursts: true },
  { name: 'writes replaced', hue: 'plot-3', counts: replication?.replaced, bursts: true },
].filter(({ counts, always }) => counts && (always || total(counts)))
  .map((series) => ({ ...series, count: total(series.counts), shown: true }));

const backlogSeries = replication && { name: 'backlog, right axis', hue: 'backlog', counts: replication.backlog, isArea: true, shown: true };

const panels = [
  { title: 'Latency', about: 'by time of invocation', share: 5, points: latencySeries, began: 'invoked', none: 'No operation was invoked.' },
  { title: 'Throughput', about: '', share: 3, lines: rateSeries },
  replication && {
    title: 'Lag', about: 'by time of acknowledgement', share: 4, points: lagSeries, area: backlogSeries, began: 'acknowledged',
    none: 'No write was acknowledged in the fault phase.',
  },
].filter(Boolean);

/** Logarithms between which the durations of a panel lie, and whether it needs rows for "never" and for zero. */
function durationRange({ points: series }) {
  const range = { low: Infinity, high: 0, never: false, zero: false };
  for (const [, took] of series.filter(({ shown }) => shown).flatMap(({ points }) => points)) {
    if (took === null) range.never = true;
    else if (took === 0) range.zero = true;
    else [range.low, range.high] = [Math.min(range.low, took), Math.max(range.high, took)];
  }
  if (!range.high) return { ...range, low: 3, high: 6.3 };
  const [low, high] = [Math.log10(range.low), Math.log10(range.high)];
  // At least a decade, and room above for the names of instants.
  const margin = Math.max(0.1, (1 - high + low) / 2);
  return { ...range, low: low - margin, high: high + margin + (high - low) * 0.08 };
}

/** The points of a series within the window. */
function pointsInView({ points }) {
  const before = (at) => countWhile(points.length, (one) => points[one][0] < at);
  return points.slice(before(plotView.from), before(plotView.until));
}

/** Operations that an interval should hold on average, so that its rate is more than noise. */
const ENOUGH = 15;

/** Length of the intervals over which rates are taken: round, some pixels wide, and a whole number of steps. */
function rateInterval(pixels) {
  const width = plotView.until - plotView.from;
  const busy = Math.min(END, run.recovery ?? END);
  const apart = busy / Math.max(1, total(latencySeries.map(({ count }) => count)));
  let interval = roundUp(Math.max(plotted.step, (width * 3) / pixels, Math.min(apart * ENOUGH, Math.min(width, busy) / 30)));
  while (interval % plotted.step) interval = roundUp(interval + 1);
  return interval;
}

/** The intervals of the window, each with its counts. The last one ends with the run. */
function intervalsOf(counts, interval) {
  const steps = interval / plotted.step;
  const last = Math.ceil(END / interval) - 1;
  const intervals = [];
  const first = Math.min(last, Math.max(0, Math.floor(plotView.from / interval)));
  for (let one = first; one <= last && one * interval < plotView.until; one += 1) {
    const [until, end] = one === last ? [END, counts.length] : [(one + 1) * interval, (one + 1) * steps];
    intervals.push({ from: one * interval, until, counts: counts.slice(one * steps, end) });
  }
  return intervals;
}

const ratesOf = ({ counts }, interval) => intervalsOf(counts, interval)
  .map(({ from, until, counts: some }) => ({ from, until, value: (total(some) * 1e6) / Math.max(until - from, plotted.step) }));

/** Highest rate that the axis shows. The peak of a replica that catches up, or of the final reads, would flatten all else. */
function highestRate(lines) {
  const ascending = ({ values }) => values.map(({ value }) => value).sort((a, b) => a - b);
  const usual = largest(lines.map(({ series, values }) => {
    const rates = ascending({ values: values.filter(({ until }) => until <= (run.recovery ?? END)) });
    return rates.at(series.bursts ? Math.floor(rates.length * 0.9) : -1) ?? 0;
  }));
  const highest = largest(lines.flatMap(ascending));
  return usual && highest > usual * 2 ? usual * 1.5 : highest;
}

const peaksOf = ({ counts }, interval) => intervalsOf(counts, interval)
  .map(({ from, until, counts: some }) => ({ from, until, value: largest(some) }));

/** The faults of each `[[fault]]` of the scenario, named by the words with which all their texts begin, up to the first node. */
const faultGroups = [...new Set(faults.map(({ spec }) => spec))].map((spec, place) => {
  const all = faults.filter((fault) => fault.spec === spec);
  const texts = all.map(({ text }) => text.split(' '));
  const isAlike = all.every(({ text }) => text === all[0].text);
  const end = texts[0].findIndex((word, at) => run.nodes.includes(word) || texts.some((words) => words[at] !== word));
  const name = isAlike || end < 1 ? all[0].text : texts[0].slice(0, end).join(' ');
  // A fault of several parts, such as a rolling restart, is shaded only while one of them lasts.
  const spans = all.flatMap((fault) => (fault.parts.length ? fault.parts : [fault]).map(({ from, until }) => ({ from, until, fault })));
  const inOrder = spans.filter(({ from }) => from <= END).sort((a, b) => a.from - b.from);
  return { name, hue: `shade-${place % 6}`, count: all.length, spans: inOrder, isArea: true, shown: true };
});

/** What a reader must know to read the plots rightly, a line for each. */
function plotNotes() {
  if (!plotted) return ['No plots: they need a second run with the same seed, and that could not be measured or was not the same run.'];
  const thinned = [[plotted.latency, 'operations'], [replication?.lag, 'writes']].filter(([scatter]) => scatter?.cell);
  const cells = thinned.map(([{ cell }, what]) => `${span(+cell.toPrecision(2))} for ${what}`).join(', ');
  return [
    cells && `Binned: each point is the slowest of those alike in kind, duration and time (${cells}), so outliers and gaps stay.`,
    !replication && `No lag and no replicated writes: the mode ${run.mode} does not set Mode::REPLICATION, which tells when a replica has a write.`,
  ].filter(Boolean);
}
