// Checks of the page of a real server: Redis, whose first master r1 is cut off and drops the writes that it has acknowledged since.
'use strict';

const assert = require('node:assert/strict');
const { clickMessage, drawing, drawnTexts, faintTexts, isWhole } = require('./tools');

const sentinel = {
  async 'lists and marks every lost write'(page) {
    const count = Number((await page.textContent('#evidence')).match(/lacks (\d+)/)[1]);
    const rows = await page.locator('#lost .row').allTextContents();
    assert(count > 1 && rows.length === count, `${rows.length} rows for ${count} writes`);
    rows.forEach((row) => assert.match(row, /^\d+\.\d{6}r1#\d+ add k0 \d+$/));
    assert.match(await page.textContent('.losses'), new RegExp(`^r1 acknowledged ${count} lost writes from .* \\d+ of them after a fault had ended`));
    await page.click('.losses');
    await drawing(page);
    assert.equal(await page.evaluate("scene.operations.filter(({ outcome }) => outcome === 'lost-write').length"), count);
    assert(await isWhole(page.locator('#evidence')));
    assert.deepEqual(await faintTexts(page), []);
  },

  async 'accuses the server that has dropped the writes'(page) {
    assert.match(await page.textContent('#evidence .accused'), /^accused: r1, /);
    const marked = () => page.evaluate('[...charge.nodes].filter((node) => !isClient(node)).map((node) => run.nodes[node])');
    assert.deepEqual(await marked(), ['r1']);
    await page.locator('#evidence p', { hasText: /get k0 at r\d/ }).first().click();
    assert.deepEqual(await marked(), ['r1']);
  },

  async 'labels a request, and has its bytes and the files of its server'(page) {
    await page.locator('#evidence p', { hasText: /add k0/ }).first().click();
    const texts = await drawnTexts(page);
    assert(texts.includes('SADD k0') && !texts.includes('data'), texts.join());
    await clickMessage(page, 'isAccused(one) && !isClient(messages.from[one])');
    assert.match(await page.innerText('#step h2'), /^step \d+ at r1/);
    const [request, response] = await page.locator('#step .bytes').allTextContents();
    assert.match(request, /^to r1:\n\*3\\r\\n.*SADD.*k0/s);
    assert.match(response, /^from r1:\n:1\\r\\n/);
    assert.match(await page.innerText('.tree'), /appendonly\.aof/);
  },

  async 'tells roles apart, and shows the time of two masters'(page) {
    const colours = await page.evaluate("['master', 'replica', null].map((role) => colour(roleColour({ role })))");
    assert.equal(new Set(colours.filter(Boolean)).size, 3);
    assert.match(await page.textContent('#summary mark'), /^r1 and r2 are master at once for [\d.]+ s/);
    const texts = await drawnTexts(page);
    assert.deepEqual(texts.filter((text) => text.includes('at once')).map((text) => text.split(' for ')[0]), Array(2).fill('r1 and r2 are master at once'));
  },

  async 'folds idle steps'(page) {
    const timers = page.locator('#steps .row:not(.cause):visible', { hasText: /\dfires [^|]*$/ });
    assert.equal(await timers.count(), 0);
    await page.check('#idle');
    assert((await timers.count()) > 0);
  },

  async 'has a log that can be read and searched'(page) {
    await page.keyboard.press('l');
    await page.selectOption('#log-node', 'r1');
    const rows = page.locator('#log .row');
    assert.equal(await rows.count(), await page.evaluate('notes.filter(({ node }) => node === 0 || node === null).length'));
    assert(await rows.evaluateAll((all) => all.every((row) => row.clientWidth > 1200 && row.scrollWidth <= row.clientWidth)));
    await page.fill('#log-search', 'connecting MASTER');
    const lines = await rows.allTextContents();
    assert(lines.length > 0 && lines.every((line) => /Connecting to MASTER/i.test(line)), lines.join('\n'));
    await page.waitForFunction(() => location.hash.includes('log-search=connecting'));
    await page.reload();
    assert.deepEqual(await rows.allTextContents(), lines);
    await rows.first().click();
    await drawing(page);
    assert(await page.isHidden('#log'));
    assert((await page.locator('#rows .row', { hasText: /r1\* Connecting to MASTER/ }).count()) > 0, 'the list has no time of day');
    const tips = await page.evaluate('scene.marks.map((shape) => shape.tip())');
    assert(tips.some((tip) => tip.includes('Connecting to MASTER') && tip.match(/^log: /gm).length > 1), 'a mark tells all lines of its instant');
  },
};

module.exports = { sentinel };
