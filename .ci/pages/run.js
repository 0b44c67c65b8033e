// Uses the pages that .ci/browser has written, as a person would at 1440 by 900.
'use strict';

const assert = require('node:assert/strict');
const { chromium } = require('playwright-core');

const [executablePath, folder] = process.argv.slice(2);

/** What a page says of its last drawing. */
async function drawing(frame) {
  await frame.waitForFunction(() => document.body.dataset.drawn > 0);
  await frame.evaluate(() => new Promise((done) => { requestAnimationFrame(() => requestAnimationFrame(done)); }));
  const data = await frame.evaluate(() => ({ ...document.body.dataset }));
  return Object.fromEntries(Object.entries(data).map(([name, value]) => [name, Number(value)]));
}

const CHECKS = {
  async lost(page) {
    const { from, until } = await drawing(page);
    const jump = await page.evaluate('run.explanation.curve.jump');
    assert(from < jump[1] && jump[1] < until && until - from < 1e6, 'it opens at the jump');
    assert((await page.textContent('#step h2')).startsWith(`step ${jump[0]}`));
    const [curve, stage] = await Promise.all(['#curve', '#stage'].map((id) => page.locator(id).boundingBox()));
    assert(curve.height > 40 && curve.y + curve.height < stage.y, 'the curve is above the timeline');

    await page.locator('#steps div.cause', { hasText: 'writes entries' }).first().click();
    assert.match(await page.textContent('#step'), /\[src\/raft\/\w+\.rs:\d+\].*changes.*durable\.log.*state.*on disk, \d+ records/s);

    // A click on a message in the timeline opens its step too, and its text names the line that has sent it.
    await page.click('#step button');
    await drawing(page);
    const [x, y] = await page.evaluate(`(() => {
      const middle = ({ x0, x1, y0, y1 }) => [(x0 + x1) / 2, (y0 + y1) / 2];
      const isKnown = (shape) => steps.some(({ at }) => at === messages.sent[shape?.one]);
      return scene.arrows.map(middle).find(([x, y]) => x < scene.place.width && y < scene.place.height && isKnown(under(x, y)));
    })()`);
    const box = await page.locator('#stage').boundingBox();
    await page.mouse.click(box.x + x, box.y + y);
    assert.match(await page.textContent('#tip'), /src\/raft\/\w+\.rs:\d+$/);
    assert(await page.isVisible('#step'));
  },

  async compare(page) {
    const frames = page.mainFrame().childFrames();
    assert.equal(frames.length, 2);
    for (const frame of frames) {
      assert.equal((await drawing(frame)).unseen, 0, 'each server is in sight');
      const { x, y, width, height } = await frame.locator('#stage').boundingBox();
      assert(x + width <= 1440 && y + height <= 900 && height > 500, 'the whole timeline is in the window');
    }
    const before = await drawing(frames[0]);
    await frames[0].locator('#stage').press('-');
    const { from } = await drawing(frames[0]);
    assert(from < before.from, 'it zooms out');
    await frames[1].waitForFunction((wanted) => Math.abs(document.body.dataset.from - wanted) < 1, from);
  },

  async passing(page) {
    assert(await page.isVisible('#plots'), 'it opens on the plots');
    await page.keyboard.press('t');
    assert((await drawing(page)).drawn > 100 && !(await page.isVisible('#plots')) && !(await page.isVisible('#steps')));
  },
};

(async () => {
  const args = ['--disable-background-networking', '--disable-component-update', '--disable-sync', '--disable-quic'];
  const browser = await chromium.launch({ executablePath, args });
  try {
    for (const [name, check] of Object.entries(CHECKS)) {
      const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
      const errors = [];
      page.on('pageerror', (error) => errors.push(error.message));
      await page.goto(`file://${folder}/${name}.html`);
      try {
        await check(page);
      } finally {
        await page.screenshot({ path: `${folder}/${name}.png` });
        assert.deepEqual(errors, []);
      }
      console.log(`${name}.html works`);
    }
  } finally {
    await browser.close();
  }
})().catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
