// Why the run fails: the curve of the moment of loss, and the steps near the violation with the states behind them.

const steps = run.explanation?.steps ?? [];
const curve = run.explanation?.curve ?? null;

/** Draws the share of failing continuations over the whole run, above the strip with the same times. */
function showCurve() {
  find('curve').hidden = !curve;
  if (!curve) return;
  const { clientWidth: width, clientHeight: height } = find('curve');
  const pen = new Painter(find('curve').querySelector('canvas'));
  pen.begin(width, height);
  const points = curve.points.map(([at, failed]) => [(at / END) * width, height - 4 - (failed / curve.tried) * (height - 8)]);
  points.forEach(([x, y], place) => {
    if (place) pen.line('violation', ...points[place - 1], x, y, 1.5);
    pen.fill('violation', x - 1.5, y - 1.5, 3, 3);
  });
  const lost = curve.jump ? `; lost in step ${curve.jump[0]} at ${seconds(curve.jump[1])}` : '';
  if (curve.jump) pen.line('ink', (curve.jump[1] / END) * width, 0, (curve.jump[1] / END) * width, height, 0.5);
  const label = `continuations that fail, of ${curve.tried}${lost}`;
  const isRoomLeft = !curve.jump || curve.jump[1] > END / 2;
  pen.text(label, isRoomLeft ? 8 : width - pen.width(label) - 8, isRoomLeft ? 12 : height - 12, 'muted');
}

/** Shows a step beside the timeline: its lines with their places in the code, what it has changed, and the state behind it. */
function openStep(step) {
  const box = find('step');
  box.hidden = false;
  box.querySelector('h2').textContent = `step ${step.number}${step.node && ` at ${step.node}`}, ${seconds(step.at)}`;
  const command = `replay --state ${step.node} --at ${(step.at / 1e6).toFixed(6)}s prints it`;
  const parts = [['', step.lines], ['changes', step.changes === '' ? 'none' : step.changes], ['state', step.state ?? (step.changes && command)]];
  const shown = parts.filter(([, text]) => text);
  box.querySelector('div').replaceChildren(...shown.flatMap(([title, text]) => [make('h3', title), make('pre', text)]));
  find('steps').querySelectorAll('div').forEach((row, place) => row.classList.toggle('on', steps[place] === step));
}

/** Opens the step that has made a shape of the timeline, if the page has it. */
function openStepOf(shape) {
  const [at, node] = shape.mark ? [shape.mark.at, shape.mark.node] : [messages.sent[shape.one], messages.from[shape.one]];
  const step = steps.findLast((one) => one.at === at && one.node === (run.nodes[node] ?? ''));
  if (step) openStep(step);
}

function goToStep(step) {
  goTo({ at: step.at, node: run.nodes.indexOf(step.node) });
  openStep(step);
}

function showJump() {
  const step = steps.find(({ number }) => number === curve.jump[0]);
  const [from, until] = closeTo(curve.jump[1]);
  show(from, until + (until - from) / 2);
  if (!step) return;
  openStep(step);
  reveal([run.nodes.indexOf(step.node)]);
}

function startExplanation() {
  find('steps').hidden = !steps.length;
  find('steps').append(...steps.map((step) => {
    const row = make('div', '', step.is_cause ? 'cause' : '');
    row.append(make('time', (step.at / 1e6).toFixed(6)), make('b', step.node), step.summary);
    row.title = step.summary;
    row.addEventListener('click', () => goToStep(step));
    return row;
  }));
  find('steps').scrollTop = find('steps').scrollHeight;
  find('step').querySelector('button').addEventListener('click', () => { find('step').hidden = true; });
  showCurve();
  if (!curve?.jump) return;
  find('curve').addEventListener('click', showJump);
  if (!run.chosen) showJump();
  find('steps').querySelector('.on')?.scrollIntoView({ block: 'center' });
}
