// The list of the steps near the violation.

const stepRows = new Map();

const isFolded = (step) => step.is_idle && !step.is_cause && step !== openedStep;

/** Shows the steps that the filters let through, and the idle ones only on request. */
function showSteps() {
  const showsIdle = find('idle').checked;
  stepRows.forEach((row, step) => {
    row.hidden = !step.shown || (isFolded(step) && !showsIdle);
    row.classList.toggle('on', step === openedStep);
  });
  const idle = steps.filter((step) => step.shown && isFolded(step)).length;
  find('idle').parentElement.hidden = !idle;
  find('idle-count').textContent = `${idle} idle`;
  find('no-steps').hidden = steps.some((step) => step.shown);
}

function goToStep(step) {
  goTo({ at: step.at, node: step.place });
  openStep(step);
}

function startSteps() {
  find('steps').hidden = !steps.length;
  for (const step of steps) {
    const row = makeRow(step.at, step.node, step.summary, () => goToStep(step));
    row.classList.toggle('cause', step.is_cause);
    stepRows.set(step, row);
  }
  find('steps').append(...stepRows.values());
  showSteps();
  find('steps').scrollTop = find('steps').scrollHeight;
  find('idle').addEventListener('change', () => { showSteps(); rememberView(); });
  find('close-step').addEventListener('click', closeStep);
}
