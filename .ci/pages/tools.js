// Ways to look at a page and to use it, which several checks share.
'use strict';

const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');

/** What a page says of its last drawing. */
async function drawing(frame) {
  await frame.waitForFunction(() => document.body.dataset.drawn !== undefined);
  await frame.evaluate(() => new Promise((done) => { requestAnimationFrame(() => requestAnimationFrame(done)); }));
  const data = await frame.evaluate(() => ({ ...document.body.dataset }));
  return Object.fromEntries(Object.entries(data).map(([name, value]) => [name, Number(value)]));
}

/** The texts that the timeline writes when it is drawn. */
const drawnTexts = (page) => page.evaluate(`(() => {
  const texts = [];
  painter.pen.fillText = (text) => texts.push(text);
  draw();
  delete painter.pen.fillText;
  return texts;
})()`);

/** Clicks on a message for which a condition on its index `one` holds, and returns that index. */
async function clickMessage(page, condition) {
  await drawing(page);
  const box = await page.locator('#stage').boundingBox();
  // The pointer is at whole pixels of the window.
  const found = await page.evaluate(`scene.arrows
    .flatMap(({ x0, x1, y0, y1 }) => [0.5, 0.3, 0.7].map((share) => [x0 + (x1 - x0) * share, y0 + (y1 - y0) * share]))
    .map(([x, y]) => [Math.round(x + ${box.x}) - ${box.x}, Math.round(y + ${box.y}) - ${box.y}])
    .map(([x, y]) => ({ x, y, one: under(x, y)?.one }))
    .find(({ x, y, one }) => x < scene.place.width && y < scene.place.height && one !== undefined && (${condition}))`);
  assert(found, `a message is in sight for which ${condition}`);
  await page.mouse.click(box.x + found.x, box.y + found.y);
  return found.one;
}

/** Types a search, waits until the page has taken it, and returns what the page says of it. */
async function search(page, words) {
  await page.fill('#search', words);
  await page.waitForFunction((typed) => wanted === typed, words);
  return page.textContent('#found');
}

/** Runs a command that a page offers, and returns what it prints. */
const outputOf = (command) => spawnSync(command, { shell: true, encoding: 'utf8' }).stdout;

/** Whether an element is in the window, and hides nothing of its content. */
const isWhole = (locator) => locator.evaluate((element) => element.scrollWidth <= element.clientWidth
  && element.scrollHeight <= element.clientHeight && element.getBoundingClientRect().bottom <= innerHeight);

/** The visible texts with less than the contrast of 4.5 to 1 that WCAG 2 asks for. */
const faintTexts = (page) => page.evaluate(() => {
  const channels = (colour) => colour.match(/[\d.]+/g).map(Number);
  const linear = (value) => (value <= 10 ? value / 3294 : (value / 269 + 0.0521) ** 2.4);
  const luminance = ([red, green, blue]) => 0.2126 * linear(red) + 0.7152 * linear(green) + 0.0722 * linear(blue) + 0.05;
  const contrast = (element) => {
    const styles = [];
    for (let outer = element; outer; outer = outer.parentElement) styles.push(getComputedStyle(outer));
    const ground = styles.map((style) => channels(style.backgroundColor)).find((colour) => colour[3] !== 0);
    const opacity = styles.reduce((product, style) => product * style.opacity, 1);
    const ink = channels(styles[0].color).map((value, place) => value * opacity + ground[place] * (1 - opacity));
    const ratio = luminance(ink) / luminance(ground);
    return Math.max(ratio, 1 / ratio);
  };
  const hasText = (element) => [...element.childNodes].some((node) => node instanceof Text && node.data.trim());
  const seen = [...document.body.querySelectorAll('*')].filter((element) => element.checkVisibility() && hasText(element));
  return seen.filter((element) => contrast(element) < 4.5).map((element) => `${contrast(element).toFixed(1)}: ${element.textContent}`);
});

module.exports = { clickMessage, drawing, drawnTexts, faintTexts, isWhole, outputOf, search };
