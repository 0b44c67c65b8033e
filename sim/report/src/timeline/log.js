// The log: all notes in full and as wide as the page, of one node or of all, with a search of its own.

/** Lines that are laid out at first, and that each request for more adds. */
const LOG_LINES = 500;

const logView = { lines: [], first: 0, end: 0 };

function makeLogRow(mark) {
  const row = makeRow(mark.at, run.nodes[mark.node] ?? '', mark.text.replace(/^log: /, ''), () => {
    if (getSelection().toString()) return;
    find('log').close();
    showPlots(false);
    goTo(mark);
  });
  row.title = '';
  row.classList.toggle('all', mark.node === null);
  return row;
}

/** Lays out more lines before or after those that are there. */
function extendLog(before, after) {
  const { lines, first, end } = logView;
  Object.assign(logView, { first: Math.max(0, first - before), end: Math.min(lines.length, end + after) });
  find('log-lines').prepend(...lines.slice(logView.first, first).map(makeLogRow));
  find('log-lines').append(...lines.slice(end, logView.end).map(makeLogRow));
  find('log-earlier').hidden = logView.first === 0;
  find('log-later').hidden = logView.end === lines.length;
}

/** Shows the lines that are asked for, at the time of the timeline's window. */
function showLog() {
  const node = run.nodes.indexOf(find('log-node').value);
  const terms = termsOf(find('log-search').value);
  const all = notes.filter((mark) => node < 0 || mark.node === node || mark.node === null);
  const lines = all.filter((mark) => hasTerms(terms, mark.node, mark.text));
  const now = countWhile(lines.length, (one) => lines[one].at < view.from);
  Object.assign(logView, { lines, first: now, end: now });
  find('log-found').textContent = lines.length ? `${lines.length.toLocaleString('en')} of ${counted(all.length, 'line')}` : 'no line matches';
  if (run.kept) find('log-found').append('; where the page only counts events, it has only the rarest lines');
  find('log-lines').replaceChildren();
  extendLog(LOG_LINES, LOG_LINES);
  find('log-lines').children[Math.min(now, lines.length - 1) - logView.first]?.scrollIntoView({ block: 'center' });
  rememberView();
}

function openLog() {
  if (!find('log').open) find('log').showModal();
  showLog();
}

function startLog() {
  find('log-node').append(...run.nodes.filter((_, node) => notesOf[node].length).map((name) => new Option(name)));
  find('open-log').addEventListener('click', openLog);
  find('log-node').addEventListener('change', showLog);
  find('log-search').addEventListener('input', showLog);
  find('log-earlier').addEventListener('click', () => extendLog(LOG_LINES, 0));
  find('log-later').addEventListener('click', () => extendLog(0, LOG_LINES));
  find('log').addEventListener('close', rememberView);
}
