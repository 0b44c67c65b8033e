// How much each node does in a step of time: for wide windows, and for what the page of a long run only counts.

const outline = run.outline;
const STEPS = 2000;
/** Length of the steps in which messages are counted. */
const STEP = outline ? outline.step : Math.ceil(END / STEPS);

const OUTCOMES = ['ok', 'failed', 'unknown'];

/** Counts of shown messages by node and step. */
const traffic = { sent: run.nodes.map(() => []), lost: run.nodes.map(() => []) };

function countTraffic() {
  const steps = Math.floor(END / STEP) + 1;
  for (const name of ['sent', 'lost']) traffic[name] = run.nodes.map(() => new Uint32Array(steps));
  const { count, from, sent, lost, shown } = messages;
  for (let one = 0; one < count; one += 1) {
    if (!shown[one]) continue;
    const step = Math.min(steps - 1, Math.floor(sent[one] / STEP));
    traffic.sent[from[one]][step] += 1;
    if (lost[one] >= 0) traffic.lost[from[one]][step] += 1;
  }
}

/** Whether counts of the outline are shown: they do not tell what is looked for. */
const showsOutline = () => outline !== null && !wanted && !hidden.kinds.size;

/** Columns of a window: each begins at a multiple of its length, so that it stays the same while the window moves. */
function trafficColumns({ place, from, until }) {
  const servers = place.visible.filter(({ node }) => !isClient(node)).length;
  const least = (Math.max(3, (servers * place.width) / MOST.traffic) * (until - from)) / (place.width - GUTTER);
  const step = STEP * 2 ** Math.ceil(Math.log2(least / STEP));
  return columnsOf(step, from, until);
}

function columnsOf(step, from, until) {
  const first = Math.max(0, Math.floor(from / step));
  return { step, first, count: Math.max(0, Math.floor(Math.min(until, END) / step) + 1 - first) };
}

/** Sums of a node's counts in columns that are as long as a step or longer. */
function sumSteps(counts, { step, first, count }) {
  const sums = new Uint32Array(count);
  const size = Math.round(step / STEP);
  const end = Math.min(counts.length, (first + count) * size);
  for (let one = first * size; one < end; one += 1) sums[Math.floor(one / size) - first] += counts[one];
  return sums;
}

/** Columns of sent messages: of the given ones, or of all. What the page only counts has columns of its own. */
function composeTraffic(scene, columns, there) {
  const wide = columns.step >= STEP ? columns : columnsOf(STEP, scene.from, scene.until);
  scene.traffic = [];
  scene.counted = showsOutline() ? composeCounted(scene, wide) : [];
  const servers = scene.place.visible.filter(({ node }) => !isClient(node));
  const bySender = there && sendersOf(servers, columns, there);
  for (const lane of servers) {
    const { node } = lane;
    const held = bySender ? bySender.get(node) : [traffic.sent, traffic.lost].map((counts) => sumSteps(counts[node], columns));
    if (showsOutline()) {
      const counted = [outline.sent, outline.lost].map((counts) => sumSteps(counts[node], wide));
      if (wide === columns) counted.forEach((sums, which) => sums.forEach((sum, column) => { held[which][column] += sum; }));
      else addColumns(scene, lane, wide, ...counted);
    }
    addColumns(scene, lane, columns, ...held);
  }
  // A column that is twice as long holds twice as much at the same rate.
  // A few bursts do not make the others invisible.
  const rates = Float64Array.from(scene.traffic, ({ rate }) => rate).sort();
  const most = rates[Math.floor(rates.length * 0.98)];
  scene.traffic.forEach((shape) => { shape.share = Math.min(1, shape.rate / most); });
}

function sendersOf(servers, { step, first, count }, there) {
  const counts = new Map(servers.map(({ node }) => [node, [new Uint32Array(count), new Uint32Array(count)]]));
  for (const one of there) {
    const column = Math.floor(messages.sent[one] / step) - first;
    const [sent, lost] = counts.get(messages.from[one]) ?? [];
    if (!sent || column < 0) continue;
    sent[column] += 1;
    if (messages.lost[one] >= 0) lost[column] += 1;
  }
  return counts;
}

function addColumns({ traffic: shapes, x }, lane, { step, first }, sent, lost) {
  sent.forEach((count, column) => {
    if (!count) return;
    const from = (first + column) * step;
    const until = from + step;
    const shape = { lane, x0: x(from), x1: x(Math.min(until, END)), from, until, count, gone: lost[column], rate: count / step };
    shape.tip = () => describeTraffic(shape);
    shapes.push(shape);
  });
}

/** Operations that are only counted: a bar for each column in which a client has any, as grave as the worst. */
function composeCounted({ place, x }, { step, first, count }) {
  const shapes = [];
  for (const lane of place.visible.filter(({ node }) => isClient(node))) {
    const sums = OUTCOMES.map((outcome) => sumSteps(outline[outcome][lane.node], { step, first, count }));
    for (let column = 0; column < count; column += 1) {
      const counts = sums.map((sum) => sum[column]);
      const outcome = OUTCOMES.findLast((_, place) => counts[place]);
      if (!outcome) continue;
      const from = (first + column) * step;
      const tip = () => {
        const ends = OUTCOMES.map((name, place) => counts[place] && `${counts[place]} ${name}`).filter(Boolean).join(', ');
        return `${run.nodes[lane.node]}, ${seconds(from)} to ${seconds(from + step)}\noperations: ${ends}\n${COUNTED}`;
      };
      shapes.push({ lane, x0: x(from), x1: x(Math.min(from + step, END)), outcome, tip });
    }
  }
  return shapes;
}

const COUNTED = 'counted only: --from and --until show each';

function describeTraffic({ lane, from, until, count, gone }) {
  const lost = gone ? `, ${gone} of them lost` : '';
  const head = `${run.nodes[lane.node]} sends ${messageCount(count)} in ${span(until - from)}${lost}`;
  const kinds = run.kinds.map(() => 0);
  const { sent, shown, kind } = messages;
  let one = countWhile(messages.count, (place) => sent[place] < from);
  for (; one < messages.count && sent[one] < until; one += 1) {
    if (messages.from[one] === lane.node && shown[one]) kinds[kind[one]] += 1;
  }
  const most = kindsByCount.filter((kind) => kinds[kind]).slice(0, 6);
  if (!most.length) return `${head}\n${COUNTED}`;
  return `${head}\n${most.map((kind) => `${kinds[kind]} ${run.kinds[kind]}`).join(', ')}\nzoom in to see each`;
}
