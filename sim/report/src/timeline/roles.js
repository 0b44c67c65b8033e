// Roles of the servers: their colours, and the times in which several servers hold a role that otherwise one holds.

/** The times in which the same servers hold a role. */
function tenuresOf(role) {
  const holders = new Set();
  const tenures = [{ role, from: 0, until: END, nodes: [] }];
  for (const state of states) {
    const holds = state.up && state.role === role;
    if (holds === holders.has(state.node)) continue;
    if (holds) holders.add(state.node); else holders.delete(state.node);
    tenures.at(-1).until = state.from;
    tenures.push({ role, from: state.from, until: END, nodes: [...holders] });
  }
  return tenures.filter(({ from, until, nodes }) => nodes.length && until > from);
}

/** Least share of a run in which one server holds a role, if the role is meant for one. A candidate stays below it. */
const SOLE_SHARE = 0.2;

/** Whether a role is meant for one server, as that of a leader. Programs do not say so: it is told from how the run begins and goes on. */
function isSole(role, tenures) {
  const beginners = statesOf.filter((own) => own.find((state) => state.role)?.role === role);
  const alone = tenures.filter(({ nodes }) => nodes.length === 1).reduce((sum, { from, until }) => sum + until - from, 0);
  return beginners.length <= 1 && alone >= END * SOLE_SHARE;
}

/** Roles by name, in the order in which they appear. One that is meant for one server has a strong colour, the others are pale. */
const roles = new Map();
for (const role of new Set(states.map((state) => state.role).filter(Boolean))) {
  const tenures = tenuresOf(role);
  const sole = isSole(role, tenures);
  const place = [...roles.values()].filter((other) => other.sole === sole).length;
  roles.set(role, { sole, tenures, colour: `${sole ? 'sole' : 'role'}-${place % 6}` });
}

const roleColour = ({ role }) => roles.get(role)?.colour ?? 'no-role';

/** The times in which several servers hold a role that is meant for one. */
const rivalries = [...roles.values()].filter(({ sole }) => sole).flatMap(({ tenures }) => tenures.filter(({ nodes }) => nodes.length > 1));

function describeRivalry({ role, from, until, nodes }) {
  const names = nodes.map((node) => run.nodes[node]).join(' and ');
  return `${names} are ${role.replaceAll('_', ' ')} at once for ${span(until - from)}`;
}
