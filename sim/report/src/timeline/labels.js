// Texts in a picture. Each takes its place before the next, so that none covers another: the most important come first.

/** Height of the bands by which texts are found that are near each other. */
const BAND = 32;

class Labels {
  constructor(painter) {
    this.painter = painter;
    this.bands = new Map();
  }

  /** Takes a place around a point, if it is free. */
  take(x, y, width, height) {
    const box = { x0: x, x1: x + width, y0: y - height / 2, y1: y + height / 2 };
    const [first, last] = [Math.floor(box.y0 / BAND), Math.floor(box.y1 / BAND)];
    const meets = (other) => other.x0 < box.x1 && other.x1 > box.x0 && other.y0 < box.y1 && other.y1 > box.y0;
    for (let band = first; band <= last; band += 1) {
      if (this.bands.get(band)?.some(meets)) return false;
    }
    for (let band = first; band <= last; band += 1) {
      if (!this.bands.has(band)) this.bands.set(band, []);
      this.bands.get(band).push(box);
    }
    return true;
  }

  /** Writes a text if there is room for it. */
  write(text, x, y, name, halo = false) {
    if (text && this.take(x, y, this.painter.width(text), 13)) this.painter.text(text, x, y, name, halo);
  }

  /** Writes a text on a ground of its own if there is room for it. */
  flag(text, x, y, name) {
    const width = this.painter.width(text) + 8;
    if (!this.take(x, y, width, 15)) return false;
    this.painter.fill(name, x, y - 7.5, width, 15);
    this.painter.text(text, x + 4, y, 'on-violation');
    return true;
  }
}

/** What is wrong, where and when: the operations that the evidence names, or the instant at which it was seen. */
function labelEvidence(labels, { place, x }) {
  const { painter } = labels;
  const flags = [];
  if (run.differs !== undefined) flags.push({ at: run.differs, text: 'from here on the two runs differ', calm: true });
  if (charge.operations.size) {
    for (const id of charge.operations) {
      const { from, until, answer, node } = operationById.get(id);
      flags.push({ at: from, text: `#${id} asked`, lane: place.lanes[node] });
      if (answer) flags.push({ at: until, text: `#${id} ended`, lane: place.lanes[node] });
    }
  } else if (charge.at !== null) {
    flags.push({ at: charge.at, text: `violated: ${charge.name}` });
  }
  for (const { at, text, lane, calm } of flags.sort((a, b) => a.at - b.at)) {
    const px = x(at);
    if (px < GUTTER || px > place.width + 1) continue;
    const name = calm ? 'muted' : 'violation';
    painter.line(name, px, lane ? lane.y : place.top - 4, px, place.height - 2, 1, [3, 3]);
    const left = Math.min(px, place.width - painter.width(text) - 8);
    [0, 1, 2].some((row) => labels.flag(text, left, place.height - 12 - row * 16, name));
  }
}

const tellOperation = ({ request, answer }) => `${request} → ${answer ? answer.replace(/^ok /, '') : 'no answer'}`;

/** Names an accused operation in full, beside its bar where it is too short for that. */
function labelAccused(labels, { place, operations: shapes }) {
  const { painter } = labels;
  for (const { lane, x0, x1, operation } of shapes.filter(({ accused }) => accused)) {
    if (x1 < GUTTER || x0 > place.width) continue;
    const text = `${painter.fit(tellOperation(operation), 320)}  (#${operation.id})`;
    const [left, width, y] = [Math.max(x0, GUTTER), painter.width(text) + 8, lane.y + 5 + BAR / 2];
    if (Math.min(x1, place.width) - left >= width + 4) {
      labels.write(text, left + 5, y + 0.5, 'violation');
      continue;
    }
    const sides = [x1 + 4, x0 - 4 - width].filter((side) => side >= GUTTER && side + width < place.width);
    const covers = (side) => shapes.some((it) => it.accused && it.lane === lane && it.x0 < side + width && it.x1 > side);
    const flag = (side, row) => labels.flag(text, side, y + row * BAR, 'violation');
    if (sides.some((side) => !covers(side) && flag(side, 0))) continue;
    [-1, 1].some((row) => flag(Math.max(GUTTER, Math.min(left, place.width - width)), row));
  }
}

/** Texts in the bars of operations and of roles, as far as they fit. */
function labelBars(labels, { place, operations: shapes, states }) {
  const { painter } = labels;
  const room = (x0, x1) => Math.min(x1, place.width) - Math.max(x0, GUTTER) - 9;
  const write = (text, { lane, x0 }, name) => labels.write(text, Math.max(x0, GUTTER) + 5, lane.y + 5 + BAR / 2 + 0.5, name);
  for (const shape of shapes) {
    const space = room(shape.x0, shape.x1);
    if (space < 14 || shape.accused) continue;
    const text = shape.more ? `${shape.more + 1} operations` : tellOperation(shape.operation);
    write(painter.fit(text, space), shape, `${shape.outcome}-ink`);
  }
  for (const shape of states) {
    const space = room(shape.x0, shape.x1);
    if (space < 14 || shape.more) continue;
    const { up, paused, role, rank } = shape.state;
    const name = up ? `${(role ?? '').replaceAll('_', ' ')}${rank ? ` ${rank}` : ''}${paused ? ' (paused)' : ''}` : 'down';
    // Of a leader whose name does not fit, its term says most.
    const text = rank && painter.width(name) > space ? String(rank) : name.trim();
    const label = painter.fit(text, space);
    if (up && paused && label) {
      painter.fill(roleColour(shape.state), Math.max(shape.x0, GUTTER) + 3, shape.lane.y + 7, painter.width(label) + 4, BAR - 4);
    }
    write(label, shape, !up ? 'down-ink' : roles.get(role)?.sole ? 'on-sole' : 'ink');
  }
}

/** Says below the bars of rivals what they share. */
function labelRivalries(labels, { place, rivalries: shapes }) {
  for (const { lane, x0, x1, rivalry } of shapes) {
    const [left, right] = [Math.max(x0, GUTTER), Math.min(x1, place.width)];
    if (right - left > 40) labels.write(describeRivalry(rivalry), left + 4, lane.y + BAR + 17, 'ink', true);
  }
}

/** Notes of processes below their bars, the rarest first. */
function labelMarks(labels, { place, marks: shapes, messages: many }) {
  const isTold = ({ told, part }) => told || (part === 'disk' && many < 60);
  const words = shapes.filter(({ lane, mark }) => isTold(mark) && lane.height > 40);
  words.sort((a, b) => b.mark.told - a.mark.told || a.mark.often - b.mark.often || a.x0 - b.x0);
  for (const { lane, x0, mark } of words) {
    const text = gist(mark.text);
    const width = labels.painter.width(text);
    if (width > 248 || x0 < GUTTER || x0 + width + 12 > place.width) continue;
    const y = lane.y + 5 + BAR + 11;
    if (!labels.take(x0, y, width + 12, 13)) continue;
    labels.painter.text(text, x0 + 1, y, mark.told ? 'ink' : 'muted', true);
  }
}

/** Largest number of arrows that all get a label. Of more, only the accused ones do. */
const LABELLED = 160;

/** What messages are, at their arrows: first the accused ones, then those of clients. */
function labelArrows(labels, { place, arrows }) {
  const weight = ({ accused, one }) => accused * 2 + Boolean(operationOf(one));
  const labelled = arrows.filter(({ accused }) => accused || arrows.length <= LABELLED);
  labelled.sort((a, b) => weight(b) - weight(a)).forEach((arrow) => labelArrow(labels, place, arrow));
}

function labelArrow(labels, place, { one, x0, y0, x1, y1, gone, accused }) {
  const { painter } = labels;
  const { pen } = painter;
  const [from, to] = [messages.from[one], messages.to[one]];
  const peer = !place.lanes[to] ? ` to ${run.nodes[to]}` : !place.lanes[from] ? ` from ${run.nodes[from]}` : '';
  const text = labelOf(one) + peer;
  const ink = gone || accused ? 'violation' : 'muted';
  const room = painter.width(text);
  const angle = Math.atan2(y1 - y0, x1 - x0);
  // In the gap beside the server's lane, where no bar covers it.
  const gap = Math.min(Math.abs(y1 - y0), place.gap);
  const along = gap / 2 / Math.max(1, Math.abs(y1 - y0));
  const share = isClient(from) ? 1 - along : along;
  const [x, y] = [x0 + (x1 - x0) * share, y0 + (y1 - y0) * share];
  const [steep, flat] = [Math.abs(Math.sin(angle)), Math.abs(Math.cos(angle))];
  const [width, height] = [room * flat + 14 * steep, room * steep + 14 * flat];
  if (x - width / 2 < GUTTER) return;
  if (room * steep + 10 > gap) {
    // A text that is too long to lie along its arrow stands level, if it is of a client's operation.
    if (operationOf(one)) labels.write(text, isClient(from) ? Math.max(GUTTER, x - room - 4) : x + 4, y, ink, true);
    return;
  }
  // The text stands above its arrow.
  const turned = Math.abs(angle) > Math.PI / 2 ? angle + Math.PI : angle;
  const [middleX, middleY] = [x + 6 * Math.sin(turned), y - 6 * Math.cos(turned)];
  if (!labels.take(middleX - width / 2, middleY, width, height)) return;
  pen.save();
  pen.translate(x, y);
  pen.rotate(turned);
  painter.text(text, -room / 2, -6, ink, true);
  pen.restore();
}
