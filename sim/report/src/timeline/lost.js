// The acknowledged writes that are lost: a sentence for each server that has acknowledged any, and a list of them all.

function describeLosses(server, writes) {
  const [first, last] = [writes[0].at, writes.at(-1).at];
  const when = first === last ? `at ${seconds(first)}` : `from ${seconds(first)} to ${seconds(last)}`;
  const isCalm = ({ at }) => faults.some(({ until }) => until < at) && !faults.some(({ from, until }) => from <= at && at <= until);
  const late = writes.filter(isCalm).length;
  const after = late ? `, ${late.toLocaleString('en')} of them after a fault had ended` : '';
  const lost = counted(writes.length, 'lost write');
  return `${server ? `${server} acknowledged ${lost}` : `${lost}, acknowledged`} ${when}${after}`;
}

function showLostWrites(writes) {
  const margin = Math.max(20e3, (writes.at(-1).at - writes[0].at) * 0.1);
  showPlots(false);
  show(writes[0].at - margin, writes.at(-1).at + margin);
}

function startLostWrites() {
  find('lost').hidden = !lostWrites.length;
  find('lost').querySelector('h2').textContent = `${counted(lostWrites.length, 'lost write')}: when and where acknowledged`;
  for (const write of lostWrites) {
    find('lost').append(makeRow(write.at, write.server ?? '', `#${write.id} ${write.request}`, () => showLostWrites([write])));
  }
  for (const [server, writes] of Map.groupBy(lostWrites, (write) => write.server)) {
    find('evidence').append(pressable(make('p', describeLosses(server, writes), 'losses'), () => showLostWrites(writes)));
  }
}
