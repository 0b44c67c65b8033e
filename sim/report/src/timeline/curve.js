// The curve of the moment of loss.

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

function showJump() {
  const step = steps.find(({ number }) => number === curve.jump[0]);
  const [from, until] = closeTo(curve.jump[1]);
  show(from, until + (until - from) / 2);
  if (!step) return;
  openStep(step);
  reveal([step.place]);
}

function startCurve() {
  showCurve();
  if (!curve?.jump) return;
  pressable(find('curve'), showJump);
  if (!run.chosen) showJump();
  stepRows.get(openedStep)?.scrollIntoView({ block: 'center' });
}
