// The head of the page: title, verdict, summary and command.

/** Lets a button copy the text of an element. */
function copies(button, from) {
  find(button).addEventListener('click', async ({ target }) => {
    // A page that was opened from a file may not be allowed to copy: then the command is selected, to be copied by hand.
    try {
      await navigator.clipboard.writeText(find(from).textContent);
      target.textContent = 'copied';
      setTimeout(() => { target.textContent = 'copy'; }, 2000);
    } catch {
      getSelection().selectAllChildren(find(from));
    }
  });
}

function showHead() {
  document.title = `${run.title}, seed ${run.seed}: ${run.verdict}`;
  find('title').textContent = `${run.title}, seed ${run.seed}`;
  find('title').title = run.story;
  find('verdict').textContent = run.verdict;
  find('verdict').className = run.verdict;
  const differs = run.differs === undefined ? '' : `; the same as beside it until ${seconds(run.differs)}`;
  find('summary').textContent = `${run.summary}${differs}`;
  const [longest] = rivalries.toSorted((a, b) => b.until - b.from - (a.until - a.from));
  if (longest) find('summary').append('; ', make('mark', `${describeRivalry(longest)} from ${seconds(longest.from)} on`));
  find('command').textContent = run.command;
  find('command').title = run.identity;
  for (const id of ['command', 'copy']) find(id).hidden = !run.command;
  copies('copy', 'command');
  copies('copy-part', 'part-command');
  find('scenario').querySelector('pre').textContent = run.scenario;
  for (const cells of run.tested) {
    const row = find('tested').querySelector('table').insertRow();
    cells.forEach((text) => { row.insertCell().textContent = text; });
  }
  find('open-tested').addEventListener('click', () => find('tested').showModal());
  find('open-scenario').addEventListener('click', () => find('scenario').showModal());
}
