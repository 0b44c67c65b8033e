'use strict';

// The run: what happened, in arrays that are quick to walk through, and the words for it.

const run = JSON.parse(document.getElementById('run').textContent);

const END = Math.max(run.ended, 1);
const isClient = (node) => node >= run.servers;

/** Number of the leading things for which a condition holds, out of `count` in order. */
function countWhile(count, holds) {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(middle)) low = middle + 1; else high = middle;
  }
  return low;
}

/** Of things that follow each other, those between two instants. */
function within(things, from, until) {
  const end = countWhile(things.length, (one) => things[one].from <= until);
  return things.slice(countWhile(end, (one) => things[one].until < from), end);
}

/** Messages as columns in the order of their sending. */
const messages = (() => {
  const rows = run.messages;
  const count = rows.length;
  const columns = {
    count,
    sent: new Float64Array(count),
    from: new Uint16Array(count),
    to: new Uint16Array(count),
    lands: new Float64Array(count),
    /** Latest arrival of a message and of all before it. */
    latest: new Float64Array(count),
    arrives: new Uint8Array(count),
    kind: new Uint16Array(count),
    says: new Uint32Array(count),
    lost: new Int16Array(count),
    source: new Int32Array(count),
    shown: new Uint8Array(count),
    /** Number of shown messages before each. */
    before: new Uint32Array(count + 1),
  };
  const took = Float64Array.from(rows.filter((row) => row[3] !== null), (row) => row[3]).sort();
  // A message that never arrives is drawn as if on the way for the usual time.
  const usual = took[took.length >> 1] ?? 1000;
  let latest = 0;
  for (let one = 0; one < count; one += 1) {
    const row = rows[one];
    const lands = row[0] + (row[3] ?? usual);
    latest = Math.max(latest, lands);
    columns.sent[one] = row[0];
    columns.from[one] = row[1];
    columns.to[one] = row[2];
    columns.lands[one] = lands;
    columns.latest[one] = latest;
    columns.arrives[one] = row[3] === null ? 0 : 1;
    columns.kind[one] = row[4];
    columns.says[one] = row[5];
    columns.lost[one] = row[6] ?? -1;
    columns.source[one] = row[7] ?? -1;
  }
  return columns;
})();

/** Places of the messages that are under way between two instants: first and end. */
function underWay(from, until) {
  const { count, sent, latest } = messages;
  const end = countWhile(count, (one) => sent[one] <= until);
  return [countWhile(end, (one) => latest[one] < from), end];
}

const marks = run.marks.map(([at, node, part, says, source]) => ({
  source, at, from: at, until: at, node, part, text: run.texts[says], shown: true, told: part === 'note' || part === 'world',
}));

/** Of each node what it notes, and its accesses to the disk and alarms, which are many. */
const notesOf = run.nodes.map(() => []);
const ticksOf = run.nodes.map(() => []);
marks.forEach((mark) => { if (mark.node !== null) (mark.told ? notesOf : ticksOf)[mark.node].push(mark); });

const outcomeOf = (answer) => (answer ? answer.split(' ', 1)[0] : 'unknown');

const operations = run.operations.map(([id, node, from, request, ended]) => ({
  id, node, from, request, shown: true,
  until: ended ? ended[0] : END,
  answer: ended ? ended[1] : null,
  outcome: outcomeOf(ended && ended[1]),
}));
const operationById = new Map(operations.map((operation) => [operation.id, operation]));

/** Of each node its operations, in order: a client asks one thing at a time. */
const operationsOf = run.nodes.map(() => []);
operations.forEach((operation) => operationsOf[operation.node].push(operation));

/** How nodes stood, each from an instant until the next. */
const states = [];
const statesOf = run.nodes.map(() => []);
{
  const open = new Map();
  for (const [at, node, up, paused, role, rank] of run.states) {
    if (open.has(node)) open.get(node).until = at;
    const state = { node, from: at, until: END, up, paused, role, rank: rank ?? 0 };
    open.set(node, state);
    states.push(state);
    statesOf[node].push(state);
  }
}

// Who dies while it waits never hears the answer.
for (const { node, from, up } of states) {
  const open = !up && openAt(node, from);
  if (open && !open.answer) open.until = from;
}

/** Faults, each in the first row that is free: what overlaps stands one below the other. */
const FAULT_ROWS = 8;
const faults = [];
{
  const numbers = new Map(run.nodes.map((name, node) => [name, node]));
  const rows = [];
  for (const { at, text, spec, parts } of run.faults) {
    const struck = parts.map(({ groups, from, until }) => ({
      groups: groups.map((group) => group.map((name) => numbers.get(name))),
      from,
      until: until === null ? from : Math.max(from, Math.min(until, END)),
    }));
    const from = Math.min(at, ...struck.map((part) => part.from));
    const until = Math.max(at, ...struck.map((part) => part.until));
    let row = rows.findIndex((end) => end <= from);
    if (row < 0) row = rows.length < FAULT_ROWS ? rows.length : rows.indexOf(Math.min(...rows));
    // An instantaneous fault keeps its row from others at the same instant, which would leave no room for its text.
    rows[row] = Math.max(until, from + 1);
    const fault = { text, spec, parts: struck, from, until, row, next: Infinity };
    // The text of a fault ends where the next one in its row begins.
    const before = faults.findLast((other) => other.row === row);
    if (before) before.next = from;
    faults.push(fault);
  }
  faults.rows = rows.length;
}

/** How often the same is noted, numbers aside: what is rare is worth more room. */
{
  const plain = run.texts.map((text) => text.replace(/\d+/g, ''));
  const often = new Map();
  const kindOf = (place) => plain[run.marks[place][3]];
  marks.forEach((_, place) => often.set(kindOf(place), (often.get(kindOf(place)) ?? 0) + 1));
  marks.forEach((mark, place) => { mark.often = often.get(kindOf(place)); });
}

/** What stands in the list: what processes note, what becomes of them, and what befalls all. */
const notes = marks.filter((mark) => mark.told);

/** Parts of a window of which the page has counts, and not each event. */
function leftOut(from, until) {
  const parts = [];
  let last = 0;
  for (const [start, end] of run.kept ?? [[0, END]]) {
    parts.push({ from: last, until: start });
    last = end + 1;
  }
  parts.push({ from: last, until: END });
  const cut = parts.map((part) => ({ from: Math.max(from, part.from), until: Math.min(until, part.until) }));
  return cut.filter((part) => part.until > part.from);
}

/** The operation that a client had open at an instant. */
function openAt(client, at) {
  const all = operationsOf[client];
  const operation = all[countWhile(all.length, (one) => all[one].from <= at) - 1];
  return operation && at <= operation.until ? operation : null;
}

/** The operation of a client that a message is part of. */
function operationOf(one) {
  const client = isClient(messages.from[one]) ? messages.from[one] : messages.to[one];
  return isClient(client) ? openAt(client, messages.sent[one]) : null;
}

/** All that is marked at a node at one instant. */
const marksAt = (at, node) => [notesOf[node], ticksOf[node]].flatMap((all) => within(all, at, at));

// Why it fails.

/** The steps that the page has in full, each with the index of its node. */
const steps = (run.explanation?.steps ?? []).map((step) => ({ ...step, place: run.nodes.indexOf(step.node), shown: true }));
const accusedServer = run.explanation?.server ?? null;
/** Acknowledged writes that are lost, in the order of their acknowledgement. */
const lostWrites = run.explanation?.lost ?? [];
for (const write of lostWrites) Object.assign(operationById.get(write.id) ?? {}, { outcome: 'lost-write', server: write.server });
for (const [id, bytes] of run.explanation?.bytes ?? []) Object.assign(operationById.get(id) ?? {}, { bytes });

/** What is wrong, as the chosen piece of evidence has it. Its `nodes` are marked, and those that are only `named` are not. */
const charge = { operations: new Set(), nodes: new Set(), named: [], at: null, name: '' };

// Words.

const seconds = (at) => `${(at / 1e6).toFixed(6)}s`;

const counted = (count, noun) => `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;

const messageCount = (count) => counted(count, 'message');

/** A note for a narrow place: a line of a program's log goes without its time of day, and what stands before that. */
const gist = (text) => text.replace(/^log: (.{0,40}?\d\d:\d\d:\d\d\S*\s+(?=\S))?/, '');

/** A word or two for a message: its kind, or for the bytes of a program their beginning, as in `POST /v3/kv/put` or `SET k1`. */
function labelOf(one) {
  const kind = run.kinds[messages.kind[one]];
  if (kind !== 'data') return kind.replaceAll('_', ' ');
  const says = run.texts[messages.says[one]];
  const words = says.replace(/^data (\d+B) .*|\(\d+B\)$|HTTP\/[\d.]+|\\[rn].*/gs, '$1').trim().split(/\s+/);
  const label = words.slice(0, 2).join(' ') || says.trim();
  return label.length > 24 ? `${label.slice(0, 23)}…` : label;
}

function span(micros) {
  if (micros >= 1e6) return `${+(micros / 1e6).toFixed(3)} s`;
  if (micros >= 1e3) return `${+(micros / 1e3).toFixed(2)} ms`;
  return `${Math.round(micros)} µs`;
}

/** The line with a place in the code, if there is one. */
const describeSource = (source) => (run.sources[source] ? `\n${run.sources[source]}` : '');

function describeMessage(one) {
  const { sent, lands, from, to, lost, arrives, says } = messages;
  const names = `${run.nodes[from[one]]} → ${run.nodes[to[one]]}`;
  const way = lost[one] >= 0 ? `never heard: ${run.losses[lost[one]]}`
    : !arrives[one] ? 'had not arrived when the run ended'
      : lands[one] > END ? 'under way when the run ended'
        : `arrives ${seconds(lands[one])}, after ${span(lands[one] - sent[one])}`;
  return `${seconds(sent[one])}  ${names}\n${run.texts[says[one]]}\n${way}${describeSource(messages.source[one])}`;
}

function describeOperation({ id, node, from, until, request, answer, outcome, server }) {
  const lost = outcome === 'lost-write' ? `\nlost, although ${server ?? 'a server'} acknowledged it` : '';
  const end = answer ? `${seconds(until)}  ended after ${span(until - from)}: ${answer}` : 'never answered';
  return `${seconds(from)}  ${run.nodes[node]} invokes #${id}\n${request}\n${end}${lost}`;
}

function describeState({ node, from, until, up, paused, role, rank }) {
  const named = role ? role + (rank ? `, term or epoch ${rank}` : '') : 'up';
  const state = up ? named + (paused ? ', paused' : '') : 'down';
  return `${run.nodes[node]}: ${state}\n${seconds(from)} to ${seconds(until)}, ${span(until - from)}`;
}

const describeMark = ({ at, node, text, source }) => `${seconds(at)}  ${node === null ? '' : run.nodes[node]}\n${text}${describeSource(source)}`;
