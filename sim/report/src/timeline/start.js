// The start of it all.

document.body.classList.toggle('compared', Boolean(run.compared));
showHead();
showEvidence();
startLostWrites();
startFilters();
startSteps();
startLog();
showOpening();
startCurve();
startPlots();
startAddress();
listenToMouse();
listenToMap();
listenToKeys();
listenToNeighbour();
find('list').addEventListener('scroll', showRows);
new ResizeObserver(() => { showMap(); showCurve(); redraw(); }).observe(stage);
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => { showMap(); showCurve(); redraw(); showLegends(); });
