// What of the run is drawn in a window: at most a few thousand shapes, however much happened there.

/** The most shapes of each sort, or twice as many where short ones stand between long ones: below 6,000 together. */
const MOST = { arrows: 1200, traffic: 1200, operations: 800, states: 1500, notes: 400, ticks: 300, bands: 300 };

/** The most messages that are looked at one by one for a picture, unless its columns are too narrow for the counts. */
const MANY = 20000;

/** The room for the names of nodes, in which that of a service may be cut. */
const GUTTER = Math.min(200, Math.max(64, ...run.nodes.map((name) => 24 + 8 * name.length)));
const AXIS = 24;
const FAULT = 17;
const BAR = 16;

/** Where the lanes are: clients above, servers below with room for their messages. */
function layout(width, height, wantedScroll) {
  const nodes = run.nodes.map((_, node) => node).filter((node) => !hidden.nodes.has(node));
  const clients = nodes.filter(isClient);
  const servers = nodes.filter((node) => !isClient(node));
  const top = AXIS + faults.rows * FAULT + 6;
  const room = Math.max(0, height - top - clients.length * 26 - (run.compared ? 14 : 48));
  const each = Math.min(150, Math.max(run.compared ? 24 : 50, room / Math.max(1, servers.length)));
  const lanes = new Array(run.nodes.length).fill(null);
  let y = top;
  for (const node of clients) {
    lanes[node] = { node, y, height: 26 };
    y += 26;
  }
  y += clients.length ? 12 : 0;
  for (const node of servers) {
    lanes[node] = { node, y, height: each };
    y += lanes[node].height;
  }
  // The messages of a node that is seen alone go to one lane for all others.
  const others = isAlone() ? { y: y + (servers.length ? 0 : 100), height: 26 } : null;
  const overflow = Math.max(0, y - height);
  const scroll = Math.min(overflow, Math.max(0, wantedScroll));
  nodes.forEach((node) => { lanes[node].y -= scroll; });
  // Which lanes are above what is seen, and which below.
  const sides = lanes.map((lane) => lane && Math.sign((lane.y >= height) - (lane.y + lane.height <= top)));
  const visible = lanes.filter((_, node) => sides[node] === 0);
  return { width, height, top, lanes, others, sides, visible, gap: each - BAR, scroll, overflow };
}

/** Of too many shapes, lets through what can be told apart; the rest joins the shape before it in its lane. */
function thinner(place, count, limit) {
  const lanes = Math.max(1, place.visible.length);
  const step = count > limit ? (lanes * place.width) / limit : 0;
  const last = new Map();
  return (lane, x0, x1, shape) => {
    const before = last.get(lane);
    if (before && x1 - before.start < step) {
      before.shape.more = (before.shape.more ?? 0) + 1;
      return before.shape;
    }
    last.set(lane, { start: x0, shape });
    return null;
  };
}

/** The shapes of a window from one instant to another, and how to get from an instant to a place. */
function compose(place, from, until) {
  const scale = (place.width - GUTTER) / (until - from);
  const x = (at) => GUTTER + (at - from) * scale;
  const scene = { place, from, until, x, at: (px) => from + (px - GUTTER) / scale };
  scene.bands = composeBands(scene);
  scene.states = composeStates(scene);
  scene.rivalries = composeRivalries(scene);
  scene.operations = composeOperations(scene);
  composeMessages(scene);
  composeMarks(scene);
  const all = [scene.bands, scene.states, scene.operations, scene.counted, scene.arrows, scene.traffic, scene.marks];
  scene.drawn = all.reduce((sum, shapes) => sum + shapes.length, 0);
  return scene;
}

/** What happens in the lanes that are seen, between the ends of the window. */
const seenOf = (lists, { place, from, until }) => place.visible.flatMap(({ node }) => within(lists[node], from, until));

/** Shades of faults in the lanes. None if they are too many, since a part of them would show the other times as free of faults. */
function composeBands({ place, x, from, until }) {
  const bands = [];
  const isSeen = (one) => one.until >= from && one.from <= until;
  for (const fault of faults.filter(isSeen)) {
    for (const part of fault.parts.filter(isSeen)) {
      part.groups.forEach((group, side) => group.forEach((node) => {
        const lane = place.lanes[node];
        if (place.sides[node] !== 0) return;
        const x0 = x(part.from);
        bands.push({ lane, x0, x1: Math.max(x0 + 1.5, x(part.until)), side, tip: () => describeFault(fault) });
      }));
      if (bands.length > MOST.bands) return [];
    }
  }
  return bands;
}

const describeFault = ({ text, from, until }) => `${text}\n${seconds(from)} to ${seconds(until)}, ${span(until - from)}`;

function composeStates(scene) {
  const { place, x } = scene;
  const plain = ({ node, up, paused }) => isClient(node) && up && !paused;
  const there = seenOf(statesOf, scene).filter((one) => !plain(one));
  const joins = thinner(place, there.length, MOST.states);
  const shapes = [];
  for (const state of there) {
    const lane = place.lanes[state.node];
    const [x0, x1] = [x(state.from), x(state.until)];
    const shape = { lane, x0, x1, state, tip: () => describeState(state) };
    const before = joins(lane, x0, x1, shape);
    if (!before) {
      shapes.push(shape);
      continue;
    }
    before.x1 = x1;
    before.tip = () => `${run.nodes[state.node]}: ${before.more + 1} states, zoom in to see each`;
  }
  return shapes;
}

/** A frame around the bar of each server that shares a role which is meant for one. */
function composeRivalries({ place, x, from, until }) {
  const there = rivalries.filter((one) => one.until >= from && one.from <= until).slice(0, MOST.bands);
  return there.flatMap((rivalry) => rivalry.nodes.filter((node) => place.sides[node] === 0)
    .map((node) => ({ lane: place.lanes[node], x0: x(rivalry.from), x1: x(rivalry.until), rivalry })));
}

const GRAVITY = { ok: 0, failed: 1, unknown: 2, 'lost-write': 3 };

function composeOperations(scene) {
  const { place, x } = scene;
  const there = seenOf(operationsOf, scene).filter((one) => one.shown);
  const joins = thinner(place, there.length, MOST.operations);
  const shapes = [];
  for (const operation of there) {
    const lane = place.lanes[operation.node];
    const accused = charge.operations.has(operation.id);
    const x0 = x(operation.from);
    const x1 = Math.max(x0 + (accused || operation.outcome === 'lost-write' ? 3 : 1), x(operation.until));
    const shape = { lane, x0, x1, operation, accused, outcome: operation.outcome, tip: () => describeOperation(operation) };
    const before = accused ? null : joins(lane, x0, x1, shape);
    if (before && !before.accused) {
      before.x1 = x1;
      if (GRAVITY[shape.outcome] > GRAVITY[before.outcome]) before.outcome = shape.outcome;
    } else {
      shapes.push(shape);
    }
  }
  return shapes;
}

/** Messages one by one where they are few, and else how many each node sends. */
function composeMessages(scene) {
  const { place, from, until, x } = scene;
  const { sent, lands, shown, lost, arrives, before } = messages;
  const [first, end] = underWay(from, until);
  const columns = trafficColumns(scene);
  scene.messages = before[end] - before[first];
  scene.arrows = [];
  let there = null;
  if (scene.messages <= MANY || columns.step < STEP) {
    there = [];
    for (let one = first; one < end; one += 1) {
      if (!shown[one] || lands[one] < from) continue;
      const [start, goal] = [place.sides[messages.from[one]], place.sides[messages.to[one]]];
      if (start !== goal || start === 0) there.push(one);
    }
    scene.messages = there.length;
  }
  const isClose = there !== null && there.length <= MOST.arrows;
  composeTraffic(scene, columns, isClose ? [] : there);
  if (!isClose) return;
  for (const one of there) {
    const [start, end] = [messages.from[one], messages.to[one]].map((node) => place.lanes[node] ?? place.others);
    const down = end.y > start.y;
    const y0 = anchor(start, down);
    const y1 = anchor(end, !down);
    const gone = lost[one] >= 0 || !arrives[one];
    // A lost message ends halfway, one to a node that is down at that node.
    const reach = gone && !arrives[one] ? 0.55 : 1;
    const [x0, x1] = [x(sent[one]), x(lands[one])];
    scene.arrows.push({
      one, gone, accused: isAccused(one), x0, y0, x1: x0 + (x1 - x0) * reach, y1: y0 + (y1 - y0) * reach,
      tip: () => describeMessage(one),
    });
  }
}

/** Whether a message is part of an accused operation: then it says who is to be asked about it. */
const isAccused = (one) => charge.operations.has(operationOf(one)?.id);

/** Where a message leaves a lane's bar, or comes to it. */
function anchor(lane, below) {
  const top = lane.y + 5;
  return below ? top + BAR : top;
}

function composeMarks(scene) {
  const { place, x } = scene;
  // Alarms and flushes are for a close look.
  const close = scene.messages < 400;
  const there = seenOf(notesOf, scene).filter((mark) => mark.shown);
  const notes = there.length;
  if (close) there.push(...seenOf(ticksOf, scene).filter((mark) => mark.shown));
  const joinsNote = thinner(place, notes, MOST.notes);
  const joinsTick = thinner(place, there.length - notes, MOST.ticks);
  scene.marks = [];
  for (const mark of there) {
    const [at, lane] = [x(mark.at), place.lanes[mark.node]];
    const shape = { lane, x0: at, x1: at, mark };
    const before = (mark.told ? joinsNote : joinsTick)(lane, at, at, shape);
    if (!before) scene.marks.push(shape);
    else if (mark.often < before.mark.often) Object.assign(before, shape);
  }
  scene.marks.forEach((shape) => {
    shape.tip = () => describeMarks(shape);
  });
}

/** A mark with the others of its instant, which lie beneath it. */
function describeMarks({ mark, more = 0 }) {
  const all = marksAt(mark.at, mark.node).filter(({ shown, told }) => shown && told === mark.told);
  const told = all.slice(0, 12);
  const rest = Math.max(more + 1, all.length) - told.length;
  const lines = told.map(({ text, source }) => text + describeSource(source));
  return [`${seconds(mark.at)}  ${run.nodes[mark.node]}`, ...lines, ...(rest ? [`and ${rest} more beside it`] : [])].join('\n');
}
