// The view in the address, so that a reload, a bookmark or a link shows the same.

const wordsOf = (text) => text.split(',').filter(Boolean);
const writeRange = ({ from, until }) => `${Math.round(from)},${Math.round(until)}`;

function readRange(text, move) {
  const [from, until] = text.split(',').map(Number);
  if (Number.isFinite(from) && Number.isFinite(until)) move(from, until);
}

/** A field for a set of indices, which the address has by their names. */
const namedSet = (set, names) => ({
  write: () => names.filter((_, index) => set.has(index)).join(','),
  read(text) {
    set.clear();
    wordsOf(text).filter((name) => names.includes(name)).forEach((name) => set.add(names.indexOf(name)));
  },
});

const inputValue = (id) => ({ write: () => find(id).value, read(text) { find(id).value = text; } });

const plotSeries = plotted ? [...faultGroups, ...panels.flatMap(({ points, lines, area }) => [points, lines, area].flat().filter(Boolean))] : [];

function readStep(text) {
  const [at, node, number] = text.split(',');
  const known = steps.find((step) => step.number === Number(number) && step.node === node);
  if (known) openStep(known);
  else if (run.nodes.includes(node) && Number.isFinite(Number(at))) openStepAt(Number(at), run.nodes.indexOf(node));
  else closeStep();
}

/** The parts of a view, in the order in which they are restored. Times are in microseconds. */
const FIELDS = {
  evidence: { write: () => `${chosenLine}`, read: (text) => evidenceLines[Number(text)] && accuse(Number(text)) },
  search: inputValue('search'),
  hide: namedSet(hidden.nodes, run.nodes),
  'hide-kinds': namedSet(hidden.kinds, run.kinds),
  idle: { write: () => `${find('idle').checked}`, read(text) { find('idle').checked = text === 'true'; } },
  step: { write: () => (openedStep ? [openedStep.at, openedStep.node, openedStep.number].join(',') : ''), read: readStep },
  scroll: { write: () => `${Math.round(view.scroll)}`, read(text) { view.scroll = Number(text) || 0; } },
  time: { write: () => writeRange(view), read: (text) => readRange(text, show) },
  'plot-time': { write: () => writeRange(plotView), read: (text) => readRange(text, movePlots) },
  'hide-series': {
    write: () => plotSeries.flatMap((series, place) => (series.shown ? [] : [place])).join(','),
    read: (text) => plotSeries.forEach((series, place) => { series.shown = !wordsOf(text).includes(`${place}`); }),
  },
  view: { write: () => (plotView.shown ? 'plots' : 'timeline'), read: (text) => showPlots(text === 'plots') },
  'log-node': inputValue('log-node'),
  'log-search': inputValue('log-search'),
  log: { write: () => `${find('log').open}`, read: (text) => (text === 'true' ? openLog() : find('log').close()) },
};

/** The fields as the page opens. The address has only those that differ. */
const opening = new Map();
let remembering = 0;

function writeAddress() {
  const fields = Object.entries(FIELDS).map(([name, field]) => [name, field.write()]);
  const address = new URLSearchParams(fields.filter(([name, text]) => text !== opening.get(name))).toString().replaceAll('%2C', ',');
  // A run beside another has no address of its own: the page around both keeps it.
  if (run.compared) parent.postMessage({ address }, '*');
  else history.replaceState(null, '', address ? `#${address}` : location.href.split('#')[0]);
}

/** Writes the address soon. Browsers refuse more than ten changes a second. */
function rememberView() {
  remembering ||= setTimeout(() => { remembering = 0; writeAddress(); }, 150);
}

function restoreView(address) {
  const given = new URLSearchParams(address);
  for (const [name, field] of Object.entries(FIELDS)) {
    const text = given.get(name) ?? opening.get(name);
    if (text !== field.write()) field.read(text);
  }
  showLegends();
  refine();
}

function startAddress() {
  Object.entries(FIELDS).forEach(([name, field]) => opening.set(name, field.write()));
  if (location.hash) restoreView(location.hash.slice(1));
  addEventListener('hashchange', () => restoreView(location.hash.slice(1)));
}
