// The text of a state as a tree that folds, with the fields that a step has changed first.

/** Largest number of lines of a part beside the process, such as its files, that is open at first. */
const SHORT_PART = 24;

/** The lines of a text, each with those that are indented below it. Lines that only close a bracket are left out. */
function nest(text) {
  const open = [{ indent: -1, children: [], size: 0 }];
  for (const line of text.split('\n').filter((one) => !/^[\s\])},]*$/.test(one))) {
    const branch = { indent: line.search(/\S/), text: line.trim(), children: [], size: 0 };
    while (open.at(-1).indent >= branch.indent) open.pop();
    open.forEach((outer) => { outer.size += 1; });
    open.at(-1).children.push(branch);
    open.push(branch);
  }
  return open[0].children;
}

/** The paths of the fields that a text of changes names: `durable.log: 3 -> 4` has `durable` and `log`. */
const changedPaths = (changes) => [...changes.matchAll(/^\s*([a-z_][\w.]*)/gm)].map((match) => match[1].split('.'));

function makeBranches(branches, paths) {
  // The only content of a variant, as in `Leader(LeaderState { .. })`, has no name in a path.
  if (branches.length === 1 && paths.length && !/^\w+:/.test(branches[0].text)) return [makeBranch(branches[0], paths, true)];
  const parts = branches.map((branch) => {
    const field = branch.text.match(/^(\w+):/)?.[1];
    return { branch, inner: paths.filter(([first]) => field && first === field).map((path) => path.slice(1)) };
  });
  parts.sort((a, b) => Math.sign(b.inner.length) - Math.sign(a.inner.length));
  return parts.map(({ branch, inner }) => {
    const element = makeBranch(branch, inner, inner.some((path) => path.length) || (inner.length > 0 && branch.size <= SHORT_PART));
    element.classList.toggle('changed', inner.length > 0);
    return element;
  });
}

function makeBranch({ text, children, size }, paths, isOpen) {
  if (!children.length) return make('div', text);
  const details = make('details');
  const summary = make('summary', text.replace(/\s*[[({]+$/, ''));
  summary.append(make('small', counted(size, 'line')));
  details.append(summary, ...makeBranches(children, paths));
  details.open = isOpen;
  return details;
}

function makeStateTree(state, changes) {
  const tree = make('div', '', 'tree');
  const paths = changedPaths(changes ?? '');
  tree.append(...nest(state).map((part, place) => makeBranch(part, paths, place === 0 || part.size <= SHORT_PART)));
  return tree;
}
