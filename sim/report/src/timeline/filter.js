// What of the run is asked for: the nodes and kinds of messages that are not hidden, and what has every word of the search.

const hidden = { nodes: new Set(), kinds: new Set() };
let wanted = '';

const asPattern = (text) => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');

/** Where a text names a node, or -1. `api` is not named by `api-gateway`. */
const placeOfNode = (node, text) => text.search(new RegExp(`(?<![\\w-])${asPattern(run.nodes[node])}(?!\\w|-\\w)`));

/** Whether a text has a word, in any case: a key, a node or a number such as `#17` as a whole word, anything else anywhere. */
function finder(word) {
  const escaped = asPattern(word);
  const whole = /^[a-z]+\d+$/i.test(word) ? `\\b${escaped}\\b` : /^#\d+$/.test(word) ? `${escaped}\\b` : escaped;
  const pattern = new RegExp(whole, 'i');
  return (text) => pattern.test(text);
}

/** The words of a search, each with the node that it names, or -1. */
const termsOf = (search) => search.split(/\s+/).filter(Boolean)
  .map((word) => ({ finds: finder(word), node: run.nodes.findIndex((name) => name.toLowerCase() === word.toLowerCase()) }));

/** Whether a text at a node has every term. The name of a node stands for all that happens there. */
const hasTerms = (terms, node, text) => terms.every((term) => (term.node >= 0 && term.node === node) || term.finds(text));

const isUnhidden = (node) => !hidden.nodes.has(node);

/** Whether one node is seen alone. It then keeps its messages with the hidden ones. */
const isAlone = () => hidden.nodes.size > 0 && hidden.nodes.size === run.nodes.length - 1;

/** The operations and the messages that have one term. */
function matchesOf({ finds, node }) {
  const { count, from, to, says } = messages;
  const isInText = ({ id, request, answer }) => finds(`#${id} ${request} ${answer ?? ''}`);
  const found = new Set(operations.filter((operation) => operation.node === node || isInText(operation)));
  const texts = run.texts.map(finds);
  const carried = new Uint8Array(count);
  for (let one = 0; one < count; one += 1) {
    const operation = operationOf(one);
    if (node < 0) {
      // What a client says and hears while it asks about a key is of that key, whether it names it or not.
      carried[one] = texts[says[one]] || found.has(operation);
    } else if (from[one] === node || to[one] === node) {
      carried[one] = 1;
      if (operation) found.add(operation);
    }
  }
  return { operations: found, messages: carried };
}

/** Decides anew what is shown. */
function filter() {
  const terms = termsOf(wanted);
  const matches = terms.map(matchesOf);
  for (const operation of operations) {
    operation.shown = isUnhidden(operation.node) && matches.every((match) => match.operations.has(operation));
  }
  const { count, from, to, kind, shown, before } = messages;
  const fewestEnds = isAlone() ? 1 : 2;
  for (let one = 0; one < count; one += 1) {
    const hasEnds = isUnhidden(from[one]) + isUnhidden(to[one]) >= fewestEnds;
    shown[one] = hasEnds && !hidden.kinds.has(kind[one]) && matches.every((match) => match.messages[one]);
    before[one + 1] = before[one] + shown[one];
  }
  for (const mark of marks) {
    mark.found = isUnhidden(mark.node) && hasTerms(terms, mark.node, mark.text);
    mark.shown = mark.found || mark.node === null;
  }
  for (const step of steps) step.shown = isUnhidden(step.place) && hasTerms(terms, step.place, step.lines);
  countTraffic();
}
