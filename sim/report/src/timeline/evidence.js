// What is wrong, in words, and whom it accuses.

/** The lines of all evidence, each with its violation and its paragraph. */
const evidenceLines = [];
let chosenLine = 0;

/** Looks at a line of evidence: at the operations that it names, or else at the instant and the nodes. */
function accuse(number) {
  const { violation, line, isFirstCase } = evidenceLines[number];
  const ids = [...line.matchAll(/\B#(\d+)\b/g)].map((match) => Number(match[1]));
  charge.operations = new Set(ids.filter((id) => operationById.has(id)));
  const first = (node) => placeOfNode(node, line);
  const named = run.nodes.map((_, node) => node).filter((node) => first(node) >= 0);
  // Where everybody is named, it begins with whom it is about.
  named.sort((a, b) => first(a) - first(b));
  charge.named = named.length > run.nodes.length / 3 ? named.slice(0, 1) : named;
  const clients = [...charge.named.filter(isClient), ...[...charge.operations].map((id) => operationById.get(id).node)];
  // A server that the evidence names may only have shown the harm that another has done.
  const servers = isFirstCase && accusedServer ? [run.nodes.indexOf(accusedServer.name)] : [];
  charge.nodes = new Set([...clients, ...servers]);
  charge.at = violation.at;
  charge.name = violation.name.replaceAll('_', ' ');
  chosenLine = number;
  evidenceLines.forEach(({ paragraph }, other) => paragraph.classList.toggle('on', other === number && evidenceLines.length > 1));
  showMap();
}

function showFailure() {
  const all = [...charge.operations].map((id) => operationById.get(id));
  // What led to it long before is marked in the strip.
  const last = Math.max(...all.map((operation) => operation.until));
  const named = all.filter((operation) => operation.from > last - WIDE);
  reveal([...charge.nodes, ...charge.named]);
  if (named.length) {
    const from = Math.min(...named.map((operation) => operation.from));
    const until = Math.max(...named.map((operation) => operation.until));
    const margin = Math.max(2000, (until - from) * 0.12);
    show(from - margin, until + margin);
  } else if (charge.at !== null) {
    show(...closeTo(charge.at));
  }
}

function chooseLine(number) {
  showPlots(false);
  accuse(number);
  showFailure();
}

function showViolation(violation) {
  const heading = make('h2', `${violation.name.replaceAll('_', ' ')}: violated at ${seconds(violation.at)}`);
  let isFirstCase = violation === run.violations[0];
  if (isFirstCase && accusedServer) heading.append(make('span', `accused: ${accusedServer.name}, ${accusedServer.why}`, 'accused'));
  find('evidence').append(heading);
  violation.evidence.split('\n').filter(Boolean).forEach((line, place) => {
    // The further lines of a case are indented.
    isFirstCase &&= place === 0 || line.startsWith(' ');
    const number = evidenceLines.length;
    const paragraph = pressable(make('p'), () => chooseLine(number));
    line.split(/(\B#\d+\b)/).forEach((part, odd) => paragraph.append(odd % 2 ? make('b', part) : part));
    evidenceLines.push({ violation, line, isFirstCase, paragraph });
    find('evidence').append(paragraph);
  });
}

function showEvidence() {
  const box = find('evidence');
  box.hidden = !run.violations.length && !run.unknown.length && !run.compared;
  box.classList.toggle('passes', run.verdict === 'pass');
  if (run.verdict === 'pass') box.append(make('h2', 'no violation'));
  run.violations.forEach(showViolation);
  run.unknown.forEach((why) => box.append(make('p', why)));
  find('untested').hidden = !run.untested.length || Boolean(run.compared);
  run.untested.forEach((gap) => find('untested').append(make('p', gap)));
  find('to-failure').hidden = !evidenceLines.length;
  find('to-fault').hidden = !faults.length;
}
