// How the plots look: panels one below the other, over one axis of time.

const PLOT_LEFT = 62;
/** Height of a row of faults, and of the rows for "never" and zero on a logarithmic axis. */
const PLOT_ROW = 15;
const PLOT_FAULT_ROWS = 5;

/** Places the legends, and the panels between them. */
function layOutPlots(width, height) {
  const [left, right] = [PLOT_LEFT, width - (replication ? 56 : 14)];
  const scale = (right - left) / (plotView.until - plotView.from);
  const sheet = {
    left,
    right,
    x: (at) => left + (at - plotView.from) * scale,
    at: (x) => plotView.from + (x - left) / scale,
    interval: rateInterval(right - left),
    groups: faultGroups.filter(({ shown }) => shown),
  };
  const legends = [...find('sheet').querySelectorAll('.legend')];
  const rows = Math.min(sheet.groups.length, PLOT_FAULT_ROWS);
  const room = height - AXIS - rows * PLOT_ROW - total(legends.map((legend) => legend.offsetHeight + 4));
  let y = 0;
  const placeLegend = () => {
    const legend = legends.shift();
    legend.style.top = `${y}px`;
    y += legend.offsetHeight;
  };
  if (faultGroups.length) placeLegend();
  sheet.faultTop = y;
  y += rows * PLOT_ROW;
  sheet.boxes = panels.map((panel) => {
    placeLegend();
    const top = y;
    y += Math.floor((Math.max(120, room) * panel.share) / total(panels.map(({ share }) => share))) + 4;
    return { panel, top, bottom: y - 4 };
  });
  sheet.bottom = y - 4;
  return sheet;
}

function paintPlots(painter, sheet) {
  paintFaultRows(painter, sheet);
  const times = timeTicks(sheet);
  for (const box of sheet.boxes) {
    const { panel, top, bottom } = box;
    clipped(painter, sheet, box, () => paintGround(painter, sheet, box, times));
    if (panel.points) paintDurations(painter, sheet, box); else paintRates(painter, sheet, box);
    if (panel.area?.shown) paintBacklog(painter, sheet, box);
    painter.line('down-line', sheet.left, bottom + 0.5, sheet.right, bottom + 0.5);
    painter.line('down-line', sheet.left - 0.5, top, sheet.left - 0.5, bottom);
    paintInstants(painter, sheet, box);
  }
  for (const { x, text } of times) {
    painter.line('muted', x, sheet.bottom, x, sheet.bottom + 4);
    painter.text(text, x - painter.width(text) / 2, sheet.bottom + 13, 'muted');
  }
}

function clipped({ pen }, { left, right }, { top, bottom }, work) {
  pen.save();
  pen.beginPath();
  pen.rect(left, top, right - left, bottom - top + 1);
  pen.clip();
  work();
  pen.restore();
}

function timeTicks({ left, right, x }) {
  const step = tick(plotView.from, plotView.until, (right - left) * 1.4);
  const digits = Math.max(0, 6 - Math.floor(Math.log10(step)));
  const ticks = [];
  for (let at = Math.ceil(plotView.from / step) * step; at <= plotView.until; at += step) {
    ticks.push({ x: Math.round(x(at)) + 0.5, text: `${(at / 1e6).toFixed(digits)} s` });
  }
  return ticks;
}

/** Shades the faults of a group. All are one path, so that those which overlap are no darker than one. */
function shadeFaults({ pen }, { x }, { spans, hue }, top, height, alpha) {
  pen.beginPath();
  spans.forEach(({ from, until }) => pen.rect(x(from), top, Math.max(1.5, x(until) - x(from)), height));
  pen.globalAlpha = alpha;
  pen.fillStyle = colour(hue);
  pen.fill();
  pen.globalAlpha = 1;
}

function paintFaultRows(painter, sheet) {
  const hasOwnRows = sheet.groups.length <= PLOT_FAULT_ROWS;
  sheet.groups.forEach((group, place) => {
    const top = sheet.faultTop + (place % PLOT_FAULT_ROWS) * PLOT_ROW;
    if (hasOwnRows) labelAxis(painter, sheet, painter.fit(group.name.split(' ')[0], PLOT_LEFT - 8), top + PLOT_ROW / 2);
    clipped(painter, sheet, { top, bottom: top + PLOT_ROW }, () => {
      shadeFaults(painter, sheet, group, top + 1, PLOT_ROW - 2, 0.6);
      if (!hasOwnRows) return;
      group.spans.forEach(({ from, until, fault }, one) => {
        const left = Math.max(sheet.left, sheet.x(from)) + 3;
        const room = Math.min(sheet.right, sheet.x(group.spans[one + 1]?.from ?? Infinity)) - left - 4;
        // The first word alone says no more than the name of its row.
        const text = room > 64 || painter.width(fault.text) <= room ? painter.fit(fault.text, room) : '';
        if (until >= plotView.from) painter.text(text, left, top + PLOT_ROW / 2 + 0.5, 'ink');
      });
    });
  });
}

function paintGround(painter, sheet, { top, bottom }, times) {
  const { x, right, groups } = sheet;
  if (run.recovery !== null) painter.fill('recovery', x(run.recovery), top, x(END) - x(run.recovery), bottom - top);
  painter.fill('beyond', x(END), top, Math.max(0, right - x(END)), bottom - top);
  times.forEach((time) => painter.line('grid', time.x, top, time.x, bottom));
  groups.forEach((group) => shadeFaults(painter, sheet, group, top, bottom - top, 0.22 / Math.sqrt(Math.max(1, groups.length / 2))));
}

/** Marks the start of the recovery phase and the violations, with their names in the first panel. */
function paintInstants(painter, sheet, box) {
  const instants = run.violations.map(({ name, at }) => ({ at, text: `violation: ${name.replaceAll('_', ' ')}`, hue: 'violation', dash: [] }));
  if (run.recovery !== null) instants.push({ at: run.recovery, text: 'recovery phase', hue: 'ok-ink', dash: [3, 3] });
  instants.filter(({ at }) => at >= plotView.from && at <= plotView.until).forEach(({ at, text, hue, dash }, place) => {
    const x = sheet.x(at);
    painter.line(hue, x, box.top, x, box.bottom, dash.length ? 1 : 2, dash);
    if (box !== sheet.boxes[0]) return;
    const fits = x + 5 + painter.width(text) < sheet.right;
    const label = fits || !dash.length ? text : `${text} →`;
    const y = box.top + 10 + (box.hasNever ? PLOT_ROW : 0) + place * 13;
    painter.text(label, fits ? x + 5 : x - 5 - painter.width(label), y, hue, true);
  });
}

function labelAxis(painter, { left }, text, y) {
  painter.text(text, left - 6 - painter.width(text), y, 'muted');
}

function gridLine(painter, sheet, text, y) {
  painter.line('grid', sheet.left, Math.round(y) + 0.5, sheet.right, Math.round(y) + 0.5);
  labelAxis(painter, sheet, text, y);
}

/** Draws a logarithmic axis, and returns the height of a duration on it. */
function paintLogAxis(painter, sheet, box) {
  const { low, high, never, zero } = durationRange(box.panel);
  const [top, bottom] = [box.top + (never ? PLOT_ROW + 4 : 0), box.bottom - (zero ? PLOT_ROW + 4 : 3)];
  const decade = (bottom - top) / (high - low);
  const y = (took) => {
    if (took === null) return box.top + PLOT_ROW / 2 + 1;
    return took ? bottom - (Math.log10(took) - low) * decade : box.bottom - 5;
  };
  for (let power = Math.max(0, Math.floor(low)); power <= high; power += Math.ceil(14 / Math.max(1, decade))) {
    const marks = (decade > 75 ? [1, 2, 5] : [1]).map((digit) => digit * 10 ** power);
    marks.filter((took) => took >= 10 ** low && took <= 10 ** high).forEach((took) => gridLine(painter, sheet, span(took), y(took)));
  }
  if (zero) {
    labelAxis(painter, sheet, '0', y(0));
    painter.line('down-line', sheet.left, box.bottom - 11.5, sheet.right, box.bottom - 11.5, 1, [2, 3]);
  }
  if (never) {
    labelAxis(painter, sheet, 'never', y(null));
    painter.line('down-line', sheet.left, box.top + PLOT_ROW + 1.5, sheet.right, box.top + PLOT_ROW + 1.5, 1, [2, 3]);
  }
  box.hasNever = never;
  return y;
}

/** Corners of the shapes of points, around the origin. The first is the circle. */
const POINT_SHAPES = [
  null,
  [[0, -1.3], [1.2, 0.9], [-1.2, 0.9]],
  [[-0.9, -0.9], [0.9, -0.9], [0.9, 0.9], [-0.9, 0.9]],
  [[0, -1.3], [1.3, 0], [0, 1.3], [-1.3, 0]],
  [[0, 1.3], [1.2, -0.9], [-1.2, -0.9]],
  [[1.3, 0], [-0.9, 1.2], [-0.9, -1.2]],
  [[-1.3, 0], [0.9, 1.2], [0.9, -1.2]],
];

/** A point that went well is filled, one that failed too; one whose outcome nobody learned is hollow. */
function paintPoint(pen, { shape, outcome }, x, y, size) {
  const corners = POINT_SHAPES[shape % POINT_SHAPES.length];
  pen.beginPath();
  if (corners) corners.forEach(([dx, dy]) => pen.lineTo(x + dx * size, y + dy * size)); else pen.arc(x, y, size, 0, 7);
  pen.closePath();
  if (outcome === 'unknown' || outcome === 'open') pen.stroke(); else pen.fill();
}

function takeColour(pen, { hue }) {
  Object.assign(pen, { fillStyle: colour(hue), strokeStyle: colour(hue), lineWidth: 1.2 });
}

function paintDurations(painter, sheet, box) {
  const { pen } = painter;
  if (!box.panel.points.length) {
    painter.text(box.panel.none, sheet.left + 12, (box.top + box.bottom) / 2, 'muted', true);
    return;
  }
  const y = paintLogAxis(painter, sheet, box);
  box.dots = box.panel.points.filter(({ shown }) => shown).flatMap((series) => pointsInView(series)
    .map((point) => ({ series, point, x: sheet.x(point[0]), y: y(point[1]) })));
  // Points with few neighbours are large and strong, so that a single outlier is seen beside a cloud.
  const cellOf = (dot) => (dot.x >> 3) * 4096 + (dot.y >> 3);
  const crowds = new Map();
  box.dots.forEach((dot) => crowds.set(cellOf(dot), (crowds.get(cellOf(dot)) ?? 0) + 1));
  const isFew = box.dots.length < 4000;
  // The usual ones are drawn in the order of time, or the last kind would hide the others.
  box.dots.sort((a, b) => b.series.isUsual - a.series.isUsual || a.x - b.x);
  let inked = null;
  const covered = new Set();
  for (const dot of box.dots) {
    // A usual point that would lie on another adds only to the time of drawing.
    const spot = (dot.x >> 1) * 4096 + (dot.y >> 1);
    if (!isFew && dot.series.isUsual && covered.has(spot)) continue;
    covered.add(spot);
    if (inked !== dot.series) takeColour(pen, dot.series);
    inked = dot.series;
    const isAlone = isFew || crowds.get(cellOf(dot)) <= 3;
    pen.globalAlpha = !inked.isUsual ? 1 : isAlone ? 0.85 : 0.7;
    paintPoint(pen, inked, dot.x, dot.y, !inked.isUsual ? 2.8 : isFew ? 2.1 : isAlone ? 1.8 : 1.5);
  }
  pen.globalAlpha = 1;
}

/** A linear axis from zero that has room for a value: its round marks, and the height of a value on it. */
function linearAxis({ top, bottom }, most) {
  const step = roundUp(Math.max(1, (most * 24) / Math.max(24, bottom - top)));
  const end = Math.max(step, most) * 1.06;
  const marks = Array.from({ length: Math.floor(end / step) + 1 }, (_, place) => place * step);
  return { marks, y: (value) => bottom - (value / end) * (bottom - top) };
}

const brief = (value) => (value >= 1e6 ? `${value / 1e6}M` : value >= 1e3 ? `${value / 1e3}k` : figure(value));

function traceSteps(pen, x, y, values) {
  values.forEach(({ from, until, value }) => {
    pen.lineTo(x(from), y(value));
    pen.lineTo(x(until), y(value));
  });
}

function paintRates(painter, sheet, box) {
  const { pen } = painter;
  box.lines = box.panel.lines.filter(({ shown }) => shown).map((series) => ({ series, values: ratesOf(series, sheet.interval) }));
  const { marks, y } = linearAxis(box, highestRate(box.lines));
  marks.forEach((value) => gridLine(painter, sheet, `${brief(value)}/s`, y(value)));
  clipped(painter, sheet, box, () => box.lines.forEach(({ series, values }, place) => {
    takeColour(pen, series);
    // The first line is the widest, so that it shows beneath one with the same values.
    Object.assign(pen, { lineWidth: place ? 1.2 : 2, lineJoin: 'round' });
    pen.setLineDash(series.dash ?? []);
    pen.beginPath();
    traceSteps(pen, sheet.x, y, values);
    pen.stroke();
  }));
  labelPeaks(painter, sheet, box, y);
}

/** Writes the values of the peaks that leave the panel, the highest first, as far as there is room. */
function labelPeaks(painter, { x, left, right }, { lines, top }, y) {
  const peaks = lines.flatMap(({ series, values }) => values.filter(({ value }) => y(value) < top).map((peak) => ({ ...peak, series })));
  const taken = [];
  for (const { from, until, value, series } of peaks.sort((a, b) => b.value - a.value)) {
    const text = `↑ ${figure(value)}/s`;
    const width = painter.width(text) + 4;
    const start = x(until) + width < right ? x(until) + 3 : x(from) - width;
    if (start < left || taken.some(([first, last]) => start < last && start + width > first)) continue;
    taken.push([start, start + width]);
    painter.text(text, start, top + 7, series.hue, true);
  }
}

function paintBacklog(painter, sheet, box) {
  const { pen } = painter;
  const steps = Math.max(1, Math.floor((sheet.at(1) - sheet.at(0)) / plotted.step));
  box.backlog = peaksOf(box.panel.area, steps * plotted.step);
  const { marks, y } = linearAxis(box, largest(box.backlog.map(({ value }) => value)));
  for (const value of marks) {
    painter.line('down-line', sheet.right, y(value), sheet.right + 4, y(value));
    painter.text(brief(value), sheet.right + 7, y(value), 'muted');
  }
  if (!box.backlog.length) return;
  clipped(painter, sheet, box, () => {
    pen.beginPath();
    traceSteps(pen, sheet.x, y, box.backlog);
    Object.assign(pen, { fillStyle: colour('backlog'), strokeStyle: colour('failed-ink'), lineWidth: 0.8 });
    pen.stroke();
    pen.lineTo(sheet.x(box.backlog.at(-1).until), box.bottom);
    pen.lineTo(sheet.x(box.backlog[0].from), box.bottom);
    pen.fill();
  });
}

/** The sample of a series in its legend. */
function swatchOf(series) {
  const swatch = new Painter(make('canvas'));
  swatch.begin(16, 12);
  takeColour(swatch.pen, series);
  if (series.isArea) swatch.fill(series.hue, 1, 1, 14, 10);
  else if (series.counts) swatch.line(series.hue, 0, 6, 16, 6, 2, series.dash);
  else paintPoint(swatch.pen, series, 8, 6, 3.6);
  return swatch.canvas;
}
