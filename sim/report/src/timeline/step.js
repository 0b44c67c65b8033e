// One step beside the timeline: its lines, the bytes of its operations, what it has changed, and the state behind it.

/** The open step. One that the page does not have is only a time and a node. */
let openedStep = null;

/** The messages that leave a node or reach it at an instant. */
function messagesAt(at, node) {
  const { sent, lands, from, to } = messages;
  const [first, end] = underWay(at, at);
  const near = Array.from({ length: end - first }, (_, place) => first + place);
  return near.filter((one) => (from[one] === node && sent[one] === at) || (to[one] === node && lands[one] === at));
}

/** The bytes of each operation that a step takes part in, the accused ones first. */
function bytesOfStep({ at, place }) {
  const involved = new Set([isClient(place) && openAt(place, at), ...messagesAt(at, place).map(operationOf)]);
  const known = [...involved].filter((operation) => operation?.bytes);
  known.sort((a, b) => charge.operations.has(b.id) - charge.operations.has(a.id));
  return known.flatMap(({ id, request, bytes }) => [
    make('h3', `bytes of #${id}, ${request}`),
    ...bytes.map(({ is_sent: isSent, peer, text }) => make('pre', `${isSent ? 'to' : 'from'} ${peer}:\n${text}`, 'bytes')),
  ]);
}

/** A sentence and the command that it announces. The passing run of a comparison has no file, and so no command. */
const offerCommand = (sentence, flags) => (run.command ? [make('p', sentence), make('pre', `${run.replay_command} ${flags}`, 'command')] : []);

function partsOfKnownStep(step) {
  const parts = [make('pre', step.lines), ...bytesOfStep(step)];
  if (step.changes !== null) parts.push(make('h3', 'changes'), make('pre', step.changes || 'none'));
  if (step.state) return [...parts, make('h3', 'state'), makeStateTree(step.state, step.changes)];
  if (!step.changes) return parts;
  return [...parts, ...offerCommand('This prints the state:', `--state ${step.node} --at ${seconds(step.at + 1)}`)];
}

function partsOfOtherStep(step) {
  const { at, node, place } = step;
  const events = [...messagesAt(at, place).map(describeMessage), ...marksAt(at, place).map(describeMark)];
  const flags = `--source --payloads --node ${node} --from ${seconds(at)} --until ${seconds(at + 1)}`;
  return [
    make('p', 'The page has only the steps near a violation in full. Of this one it has:'),
    ...events.map((text) => make('pre', text)),
    ...bytesOfStep(step),
    ...offerCommand('This prints the whole step:', flags),
  ];
}

function openStep(step) {
  openedStep = step;
  const box = find('step');
  const isKnown = step.number !== undefined;
  box.hidden = false;
  box.querySelector('h2').textContent = `${isKnown ? `step ${step.number}` : 'a step'}${step.node && ` at ${step.node}`}, ${seconds(step.at)}`;
  find('step-parts').replaceChildren(...(isKnown ? partsOfKnownStep(step) : partsOfOtherStep(step)));
  find('step-parts').scrollTop = 0;
  showSteps();
  rememberView();
}

function closeStep() {
  if (find('step').contains(document.activeElement)) (stepRows.get(openedStep) ?? stage).focus();
  openedStep = null;
  find('step').hidden = true;
  showSteps();
  rememberView();
}

function openStepAt(at, place) {
  openStep(steps.findLast((step) => step.at === at && step.place === place) ?? { at, place, node: run.nodes[place] });
}

/** Opens the step that has made a shape of the timeline: that of a note, of the sending of a message, or of the end of an operation. */
function openStepOf({ mark, operation, one }) {
  if (mark) openStepAt(mark.at, mark.node);
  else if (operation) openStepAt(operation.answer ? operation.until : operation.from, operation.node);
  else if (one !== undefined) openStepAt(messages.sent[one], messages.from[one]);
}
