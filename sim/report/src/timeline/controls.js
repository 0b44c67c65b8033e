// Mouse and keys, and the text of what is under the pointer.

/** How far a point is from an arrow. */
function distance({ x0, y0, x1, y1 }, x, y) {
  const [dx, dy] = [x1 - x0, y1 - y0];
  const along = Math.min(1, Math.max(0, ((x - x0) * dx + (y - y0) * dy) / (dx * dx + dy * dy || 1)));
  return Math.hypot(x - x0 - along * dx, y - y0 - along * dy);
}

/** The shape under a point: what is small comes before what it lies on. */
function under(x, y) {
  if (!scene || x < GUTTER) return null;
  if (y < scene.place.top - 6) {
    const at = scene.at(x);
    const near = scene.at(x + 3) - at;
    const row = Math.floor((y - AXIS) / FAULT);
    const fault = faults.findLast((one) => one.row === row && one.from - near <= at && one.until + near >= at);
    return fault ? { x0: scene.x(fault.from), x1: scene.x(fault.until), tip: () => describeFault(fault) } : null;
  }
  const onBar = ({ lane, x0, x1 }) => x >= x0 - 2 && x <= x1 + 2 && y >= lane.y + 5 && y <= lane.y + 5 + BAR;
  const near = ({ lane, x0, mark }) => Math.abs(x - x0) <= 4 && Math.abs(y - lane.y - BAR - (mark.told ? 5 : 2)) <= 5;
  const inLane = ({ lane, x0, x1 }) => x >= x0 && x <= x1 && y >= lane.y && y <= lane.y + lane.height;
  const mark = scene.marks.find(near);
  if (mark) return mark;
  let [closest, least] = [null, 5];
  for (const arrow of scene.arrows) {
    const far = distance(arrow, x, y);
    if (far < least) [closest, least] = [arrow, far];
  }
  return closest ?? scene.operations.findLast(onBar) ?? scene.states.findLast(onBar)
    ?? scene.traffic.find(inLane) ?? scene.bands.find(inLane) ?? null;
}

const tip = find('tip');
let kept = false;

function hideTip() {
  kept = false;
  tip.hidden = true;
  tip.classList.remove('kept');
}

/** Says what is under the pointer, and marks it. */
function pointAt(event) {
  if (kept || !scene) return;
  const box = stage.getBoundingClientRect();
  const [x, y] = [event.clientX - box.left, event.clientY - box.top];
  const shape = under(x, y);
  const { width, height, top } = scene.place;
  glass.begin(width, height);
  if (x > GUTTER) {
    glass.line('muted', x, AXIS, x, height, 0.5);
    const text = seconds(scene.at(x));
    const left = Math.min(x + 4, width - glass.width(text) - 4);
    glass.fill('paper', left - 2, 2, glass.width(text) + 4, AXIS - 6);
    glass.text(text, left, AXIS / 2 - 1, 'ink');
  }
  tip.hidden = !shape;
  if (!shape) return;
  if (shape.one !== undefined) {
    glass.line(shape.gone ? 'lost' : 'ink', shape.x0, shape.y0, shape.x1, shape.y1, 2.5);
  } else if (shape.lane && !shape.mark && shape.side === undefined && !shape.count) {
    glass.pen.strokeStyle = colour('ink');
    glass.pen.lineWidth = 1.5;
    const left = Math.max(GUTTER, shape.x0);
    if (shape.lane.y > top - 6) glass.pen.strokeRect(left, shape.lane.y + 5, shape.x1 - left, BAR);
  }
  showTip(shape.tip(), event);
}

/** Puts a text beside the pointer. */
function showTip(text, event) {
  tip.hidden = false;
  tip.textContent = text;
  const { offsetWidth, offsetHeight } = tip;
  tip.style.left = `${Math.max(4, Math.min(event.clientX + 14, innerWidth - offsetWidth - 8))}px`;
  const below = event.clientY + 16;
  tip.style.top = `${below + offsetHeight > innerHeight ? event.clientY - offsetHeight - 12 : below}px`;
}

function listenToMouse() {
  let drag = null;
  stage.addEventListener('wheel', (event) => {
    event.preventDefault();
    const { left } = stage.getBoundingClientRect();
    const [x, lines] = [event.clientX - left, event.deltaMode ? 30 : 1];
    if (x < GUTTER) {
      scroll(event.deltaY * lines);
    } else if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
      pan(((event.deltaX || event.deltaY) * lines) / scene.place.width);
    } else {
      zoom(Math.exp(event.deltaY * lines * 0.0018), scene.at(x));
    }
    if (!kept) hideTip();
  }, { passive: false });
  stage.addEventListener('pointerdown', (event) => {
    drag = { x: event.clientX, y: event.clientY, from: view.from, until: view.until, scroll: view.scroll, moved: false };
    stage.setPointerCapture(event.pointerId);
  });
  stage.addEventListener('pointermove', (event) => {
    if (!drag) return pointAt(event);
    const [x, y] = [event.clientX - drag.x, event.clientY - drag.y];
    if (!drag.moved && Math.hypot(x, y) < 4) return undefined;
    drag.moved = true;
    hideTip();
    stage.classList.add('drags');
    view.scroll = drag.scroll - y;
    const by = (x * (drag.until - drag.from)) / (scene.place.width - GUTTER);
    return show(drag.from - by, drag.until - by);
  });
  stage.addEventListener('pointerup', (event) => {
    const clicked = drag && !drag.moved;
    drag = null;
    stage.classList.remove('drags');
    if (!clicked) return;
    const keeps = !kept && !tip.hidden;
    hideTip();
    pointAt(event);
    kept = keeps && !tip.hidden;
    tip.classList.toggle('kept', kept);
    const { left, top } = stage.getBoundingClientRect();
    const shape = under(event.clientX - left, event.clientY - top);
    if (shape) openStepOf(shape);
  });
  stage.addEventListener('pointerleave', () => { if (!kept) hideTip(); });
}

/** Moves the lanes where there are more than fit. */
function scroll(by) {
  view.scroll += by;
  show(view.from, view.until);
}

function listenToMap() {
  const overview = find('overview');
  // Where the window is held: in its middle, unless it is taken elsewhere.
  let held = 0;
  const at = ({ clientX }) => {
    const { left, width } = overview.getBoundingClientRect();
    return ((clientX - left) / width) * END;
  };
  const go = (event) => {
    if (!event.buttons) return;
    const from = at(event) - held;
    show(from, from + view.until - view.from);
  };
  overview.addEventListener('pointerdown', (event) => {
    overview.setPointerCapture(event.pointerId);
    held = at(event) - view.from;
    const width = view.until - view.from;
    if (held < 0 || held > width) held = width / 2;
    go(event);
  });
  overview.addEventListener('pointermove', go);
}

const KEYS = {
  ArrowLeft: () => pan(-0.2), ArrowRight: () => pan(0.2), a: () => pan(-0.2), d: () => pan(0.2),
  ArrowUp: () => scroll(-40), ArrowDown: () => scroll(40),
  '+': () => zoom(0.6), '=': () => zoom(0.6), w: () => zoom(0.6), '-': () => zoom(1 / 0.6), s: () => zoom(1 / 0.6),
  0: showAll, t: togglePlots, f: showFailure, n: () => stepNote(1), p: () => stepNote(-1), k: () => stepFault(1), j: () => stepFault(-1),
  l: openLog, '/': () => find('search').focus(), Escape: () => { hideTip(); closeStep(); },
};

function listenToKeys() {
  document.addEventListener('keydown', (event) => {
    const { target, key } = event;
    if (target === find('search')) {
      if (key !== 'Escape') return;
      clearSearch();
      stage.focus();
      return;
    }
    if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog[open]') || !Object.hasOwn(KEYS, key)) return;
    event.preventDefault();
    if (plotView.shown && Object.hasOwn(PLOT_KEYS, key)) {
      PLOT_KEYS[key]();
    } else {
      // Any other key is about the timeline.
      if (key !== 't' && key !== 'l') showPlots(false);
      KEYS[key]();
    }
  });
}

/** Follows the run beside this one, and the address of the page around both. */
function listenToNeighbour() {
  addEventListener('message', ({ source, data }) => {
    if (source === parent && typeof data?.address === 'string') restoreView(data.address);
    if (source !== parent || !Number.isFinite(data?.from) || !Number.isFinite(data?.until)) return;
    view.follows = true;
    // The lanes of both are level if the passing run leaves the room of the other's evidence.
    if (!run.violations.length) find('evidence').style.height = `${data.evidence}px`;
    view.scroll = data.scroll;
    show(data.from, data.until);
    followPlots(data.plots);
    view.follows = false;
  });
}
