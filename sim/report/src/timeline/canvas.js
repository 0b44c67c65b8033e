// How shapes look. Colours are those of the style sheet, so that the page is one thing by day and by night.

const colour = (() => {
  const known = new Map();
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => known.clear());
  return (name) => {
    if (!known.has(name)) {
      known.set(name, getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim());
    }
    return known.get(name);
  };
})();

/** The most frequent kinds of messages have a colour of their own. */
const HUES = 8;
const kindCounts = run.kinds.map(() => 0);
messages.kind.forEach((kind) => { kindCounts[kind] += 1; });
const kindsByCount = run.kinds.map((_, kind) => kind).sort((a, b) => kindCounts[b] - kindCounts[a] || a - b);
const kindColour = (kind) => {
  const place = run.shared_kinds?.indexOf(run.kinds[kind]) ?? kindsByCount.indexOf(kind);
  return `kind-${place < HUES ? place : 'rest'}`;
};

const SMALL = '11px system-ui, sans-serif';

class Painter {
  constructor(canvas) {
    this.canvas = canvas;
    this.pen = canvas.getContext('2d');
    this.widths = new Map();
  }

  /** Clears it, at as many pixels as the screen has. */
  begin(width, height) {
    const ratio = window.devicePixelRatio || 1;
    const [w, h] = [Math.round(width * ratio), Math.round(height * ratio)];
    if (this.canvas.width !== w || this.canvas.height !== h) Object.assign(this.canvas, { width: w, height: h });
    this.pen.setTransform(ratio, 0, 0, ratio, 0, 0);
    this.pen.clearRect(0, 0, width, height);
    this.pen.font = SMALL;
    this.pen.textBaseline = 'middle';
  }

  width(text) {
    if (this.widths.size > 20000) this.widths.clear();
    if (!this.widths.has(text)) this.widths.set(text, this.pen.measureText(text).width);
    return this.widths.get(text);
  }

  /** As much of a text as fits, or nothing. */
  fit(text, room) {
    if (room < 14) return '';
    if (this.width(text) <= room) return text;
    const letters = Math.floor((text.length * (room - 8)) / this.width(text));
    return letters < 3 ? '' : `${text.slice(0, letters).trimEnd()}…`;
  }

  fill(name, x, y, width, height) {
    this.pen.fillStyle = colour(name);
    this.pen.fillRect(x, y, width, height);
  }

  text(text, x, y, name, halo = false) {
    if (halo) {
      this.pen.lineWidth = 3;
      this.pen.lineJoin = 'round';
      this.pen.strokeStyle = colour('paper');
      this.pen.strokeText(text, x, y);
    }
    this.pen.fillStyle = colour(name);
    this.pen.fillText(text, x, y);
  }

  line(name, x0, y0, x1, y1, width = 1, dash = []) {
    this.pen.strokeStyle = colour(name);
    this.pen.lineWidth = width;
    this.pen.setLineDash(dash);
    this.pen.beginPath();
    this.pen.moveTo(x0, y0);
    this.pen.lineTo(x1, y1);
    this.pen.stroke();
    this.pen.setLineDash([]);
  }
}

/** Paints a scene, from the ground up. */
function paint(painter, scene) {
  const { place } = scene;
  const { pen } = painter;
  painter.begin(place.width, place.height);
  pen.save();
  pen.beginPath();
  pen.rect(GUTTER, place.top - 6, place.width, place.height);
  pen.clip();
  paintLanes(painter, scene);
  scene.traffic.forEach((shape) => paintTraffic(painter, shape));
  paintArrows(painter, scene);
  scene.rivalries.forEach(({ lane, x0, x1 }) => painter.fill('rivalry', x0, lane.y + 1, Math.max(2, x1 - x0), BAR + 8));
  scene.states.forEach((shape) => paintState(painter, shape));
  scene.counted.forEach(({ lane, x0, x1, outcome }) => paintOutcome(painter, outcome, x0, lane.y + 5, x1 - x0));
  scene.operations.forEach((shape) => paintOperation(painter, shape));
  paintMarks(painter, scene);
  const labels = new Labels(painter);
  labelEvidence(labels, scene);
  labelAccused(labels, scene);
  labelBars(labels, scene);
  labelRivalries(labels, scene);
  labelMarks(labels, scene);
  labelArrows(labels, scene);
  pen.restore();
  paintFaults(painter, scene);
  paintAxis(painter, scene);
  paintNames(painter, scene);
}

function paintLanes(painter, { place, bands, x, from, until }) {
  leftOut(from, until).forEach((part) => painter.fill('beyond', x(part.from), 0, x(part.until) - x(part.from), place.height));
  place.visible.forEach(({ y, height }) => painter.line('line', GUTTER, y + height - 0.5, place.width, y + height - 0.5));
  bands.forEach(({ lane, x0, x1, side }) => {
    painter.fill(side ? 'fault-other' : 'fault', x0, lane.y, x1 - x0, lane.height - 1);
  });
  if (place.others) painter.fill('no-role', GUTTER, place.others.y + 5, place.width, BAR);
  if (run.recovery !== null) painter.line('muted', x(run.recovery), place.top, x(run.recovery), place.height, 1, [2, 3]);
  if (x(END) < place.width) painter.fill('beyond', x(END), 0, place.width, place.height);
}

function paintTraffic(painter, { lane, x0, x1, share, count, gone }) {
  const room = lane.height - BAR - 26;
  const height = Math.max(1, room * Math.sqrt(share));
  const base = lane.y + lane.height - 3;
  painter.fill('traffic', x0, base - height, x1 - x0 - 1, height);
  const lost = Math.max(1.5, (height * gone) / count);
  if (gone) painter.fill('lost', x0, base - lost, x1 - x0 - 1, lost);
}

/** All arrows of a colour in one stroke: that is what keeps panning smooth. */
function paintArrows(painter, { arrows }) {
  const { pen } = painter;
  const dense = arrows.length > 200;
  const byColour = new Map();
  for (const arrow of arrows) {
    const name = arrow.accused ? 'violation' : arrow.gone ? 'lost' : kindColour(messages.kind[arrow.one]);
    if (!byColour.has(name)) byColour.set(name, []);
    byColour.get(name).push(arrow);
  }
  for (const [name, all] of byColour) {
    const accused = name === 'violation';
    pen.globalAlpha = accused ? 1 : Math.min(0.85, Math.max(0.25, 9 / Math.sqrt(arrows.length)));
    pen.strokeStyle = colour(name);
    pen.lineWidth = accused ? 1.8 : 1;
    pen.beginPath();
    all.forEach((arrow) => traceArrow(pen, arrow, dense ? 3 : 5));
    pen.stroke();
  }
  pen.globalAlpha = 1;
}

function traceArrow(pen, { x0, y0, x1, y1, gone }, size) {
  pen.moveTo(x0, y0);
  pen.lineTo(x1, y1);
  if (gone) {
    pen.moveTo(x1 - size, y1 - size);
    pen.lineTo(x1 + size, y1 + size);
    pen.moveTo(x1 + size, y1 - size);
    pen.lineTo(x1 - size, y1 + size);
    return;
  }
  const angle = Math.atan2(y1 - y0, x1 - x0);
  for (const turn of [2.7, -2.7]) {
    pen.moveTo(x1, y1);
    pen.lineTo(x1 + size * 1.4 * Math.cos(angle + turn), y1 + size * 1.4 * Math.sin(angle + turn));
  }
}

function paintState(painter, { lane, x0, x1, state, more }) {
  const { up, paused } = state;
  const y = lane.y + 5;
  const width = Math.max(1, x1 - x0);
  if (more) {
    painter.fill('traffic', x0, y, Math.max(1, width - 1), BAR);
  } else if (!up) {
    painter.fill('down', x0, y, width, BAR);
    hatch(painter, x0, y, width, 'down-line');
  } else {
    // A gap sets one term apart from the next.
    painter.fill(roleColour(state), x0, y, Math.max(1, width - 1), BAR);
    if (paused) hatch(painter, x0, y, width, 'muted');
  }
}

function hatch({ pen, canvas }, x, y, width, name) {
  const [from, until] = [Math.max(x, GUTTER - 20), Math.min(x + width, canvas.width)];
  pen.save();
  pen.beginPath();
  pen.rect(x, y, width, BAR);
  pen.clip();
  pen.strokeStyle = colour(name);
  pen.lineWidth = 1;
  pen.beginPath();
  for (let at = Math.floor(from / 6) * 6 - BAR; at < until; at += 6) {
    pen.moveTo(at, y + BAR);
    pen.lineTo(at + BAR, y);
  }
  pen.stroke();
  pen.restore();
}

function paintOutcome(painter, outcome, x, y, width) {
  painter.fill(outcome, x, y, width, BAR);
  if (outcome !== 'ok') painter.fill(`${outcome}-line`, x, y + BAR - 2, width, 2);
}

function paintOperation(painter, { lane, x0, x1, operation, accused, outcome }) {
  const { pen } = painter;
  const y = lane.y + 5;
  const width = Math.max(1, x1 - x0 - (x1 - x0 > 4 ? 1 : 0));
  if (!accused) {
    paintOutcome(painter, outcome, x0, y, width);
  } else {
    painter.fill('accused', x0, y, width, BAR);
    pen.strokeStyle = colour('violation');
    pen.lineWidth = 1.5;
    pen.strokeRect(x0, y, width, BAR);
  }
}

function paintMarks(painter, { marks: shapes }) {
  const { pen } = painter;
  shapes.forEach(({ lane, x0, mark }) => {
    const y = lane.y + 5 + BAR;
    if (!mark.told) {
      painter.fill(mark.part === 'disk' ? 'disk' : 'timer', x0 - 0.5, y - 5, 1, 5);
      return;
    }
    pen.fillStyle = colour(mark.part === 'note' ? 'ink' : 'muted');
    pen.beginPath();
    pen.arc(x0, y, 2.5, 0, 7);
    pen.fill();
  });
}

function paintFaults(painter, { place, x, from, until }) {
  const { pen } = painter;
  pen.save();
  pen.beginPath();
  pen.rect(GUTTER, 0, place.width, place.top);
  pen.clip();
  faults.forEach((fault) => {
    if (fault.until < from || fault.from > until) return;
    const [x0, y] = [x(fault.from), AXIS + fault.row * FAULT];
    const x1 = Math.max(x0 + 2, x(fault.until) - 2);
    painter.fill('fault-bar', x0, y + 1, x1 - x0, FAULT - 3);
    const left = Math.max(x0, GUTTER) + 4;
    const text = painter.fit(fault.text, Math.min(place.width, x(fault.next)) - left - 6);
    if (text) painter.text(text, left, y + FAULT / 2, 'fault-ink');
  });
  pen.restore();
}

/** The least round step that leaves room for a label. */
function tick(from, until, room) {
  const least = ((until - from) * 90) / room;
  const power = 10 ** Math.floor(Math.log10(least));
  return Math.max(1, [1, 2, 5, 10].map((by) => by * power).find((step) => step >= least));
}

function paintAxis(painter, { place, x, from, until }) {
  const step = tick(from, until, place.width - GUTTER);
  const digits = Math.max(0, 6 - Math.floor(Math.log10(step)));
  for (let at = Math.ceil(Math.max(0, from) / step) * step; at <= Math.min(until, END); at += step) {
    const px = x(at);
    painter.line('line', px, AXIS - 5, px, AXIS - 1);
    const text = `${(at / 1e6).toFixed(digits)} s`;
    if (px + painter.width(text) < place.width) painter.text(text, px + 3, AXIS / 2 - 1, 'muted');
  }
}

function paintNames(painter, { place }) {
  painter.fill('paper', 0, place.top - 6, GUTTER, place.height);
  for (const { node, y } of place.visible) {
    const accused = charge.nodes.has(node);
    if (accused) painter.fill('violation', 0, y + 5, 3, BAR);
    painter.pen.font = `600 12px system-ui, sans-serif`;
    painter.text(painter.fit(run.nodes[node], GUTTER - 14), 12, y + 5 + BAR / 2 + 0.5, accused ? 'violation' : isClient(node) ? 'muted' : 'ink');
    painter.pen.font = SMALL;
  }
  if (place.others) painter.text('others', 12, place.others.y + 5 + BAR / 2, 'muted');
  painter.fill('paper', 0, 0, GUTTER, place.top - 6);
  if (faults.length) painter.text('faults', 12, AXIS + FAULT / 2, 'muted');
  if (!place.overflow) return;
  // More lanes than fit: which part of them is seen.
  const room = place.height - place.top;
  const share = room / (room + place.overflow);
  painter.fill('down-line', place.width - 5, place.top + place.scroll * share, 4, room * share);
}
