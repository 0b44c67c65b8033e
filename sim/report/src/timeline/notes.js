// The list of notes beside the timeline.

const ROW = 22;
/** Letters of the longest name. */
const NAME = Math.min(24, Math.max(...run.nodes.map((name) => name.length)));
let listed = notes;

const firstAfter = (at) => countWhile(listed.length, (one) => listed[one].at < at);

function makeNoteRow(mark, place) {
  const row = makeRow(mark.at, run.nodes[mark.node] ?? '', gist(mark.text), () => goTo(mark));
  row.title = mark.text;
  row.dataset.place = place;
  row.style.top = `${place * ROW}px`;
  row.classList.toggle('away', mark.at < view.from || mark.at > view.until);
  row.classList.toggle('all', mark.node === null);
  row.classList.toggle('wrong', mark.node === null && mark.text.startsWith('VIOLATION'));
  return row;
}

/** Only the rows that are seen exist. The focus passes from a row to the one that replaces it. */
function showRows() {
  const [list, rows] = [find('list'), find('rows')];
  const focused = rows.querySelector(':focus')?.dataset.place;
  rows.style.height = `${listed.length * ROW}px`;
  rows.style.setProperty('--name', `${NAME}ch`);
  const first = Math.max(0, Math.floor(list.scrollTop / ROW) - 3);
  const seen = listed.slice(first, first + Math.ceil(list.clientHeight / ROW) + 6);
  rows.replaceChildren(...seen.map((mark, place) => makeNoteRow(mark, first + place)));
  rows.children[focused - first]?.focus({ preventScroll: true });
}

/** The list follows the window, unless it is in use. */
function followWindow() {
  const list = find('list');
  if (!list.matches(':hover, :has(:focus-visible)')) list.scrollTop = (firstAfter(view.from) - 1) * ROW;
}

function stepNote(by) {
  const middle = (view.from + view.until) / 2;
  const place = by > 0 ? firstAfter(middle + 1) : firstAfter(middle - 1) - 1;
  if (listed[place]) goTo(listed[place]);
}
