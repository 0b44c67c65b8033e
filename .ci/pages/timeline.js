// Checks of the pages of `replay --html` for a mode in Rust.
'use strict';

const assert = require('node:assert/strict');
const { clickMessage, drawing, drawnTexts, faintTexts, isWhole, outputOf, search } = require('./tools');

const IS_KNOWN = 'steps.some(({ at, place }) => at === messages.sent[one] && place === messages.from[one])';

const openWrite = (page) => page.locator('#steps .cause', { hasText: 'writes entries' }).first().click();
const chip = (page, name) => page.locator('#nodes').getByRole('button', { name, exact: true });
const shownOperations = (page) => page.evaluate('operations.filter(({ shown }) => shown).map(({ id }) => id)');
const waitForAddress = (page, part) => page.waitForFunction((text) => decodeURIComponent(location.hash).includes(text), part);

const lost = {
  async 'opens at the jump'(page) {
    const { from, until } = await drawing(page);
    const jump = await page.evaluate('run.explanation.curve.jump');
    assert(from < jump[1] && jump[1] < until && until - from < 1e6);
    assert((await page.textContent('#step h2')).startsWith(`step ${jump[0]}`));
    const [curve, stage] = await Promise.all(['#curve', '#stage'].map((id) => page.locator(id).boundingBox()));
    assert(curve.height > 40 && curve.y + curve.height < stage.y, 'the curve is above the timeline');
  },

  async 'has all evidence and the summary in sight'(page) {
    assert((await page.locator('#evidence p').count()) > 0);
    for (const id of ['#evidence', '#summary']) assert(await isWhole(page.locator(id)), id);
    assert((await page.locator('#stage').boundingBox()).height > 350, 'the timeline keeps its room');
  },

  async 'folds a state below a title that stays'(page) {
    await openWrite(page);
    assert.match(await page.textContent('#step'), /\[src\/raft\/\w+\.rs:\d+\].*changes.*durable\.log.*state.*on disk, \d+ records/s);
    const fields = page.locator('.tree > details:first-child > :not(summary)');
    const changed = await fields.evaluateAll((all) => all.map((field) => field.matches('.changed')));
    assert(changed[0] && changed.lastIndexOf(true) < changed.indexOf(false), 'changed fields come first');
    const lines = async () => (await page.innerText('.tree')).split('\n').length;
    const folded = await lines();
    await page.locator('.tree summary', { hasText: /^config/ }).click();
    assert(folded < 120 && (await lines()) > folded, `${folded} lines are open, and a click opens more`);
    const title = await page.locator('#close-step').boundingBox();
    assert(await page.locator('#step-parts').evaluate((parts) => { parts.scrollTop = 1e6; return parts.scrollTop > 0; }));
    assert.deepEqual(await page.locator('#close-step').boundingBox(), title);
    await page.keyboard.press('Escape');
    assert(await page.isHidden('#step'));
  },

  async 'opens the step of a message, or gives the command for it'(page) {
    await openWrite(page);
    await page.click('#close-step');
    await clickMessage(page, IS_KNOWN);
    assert.match(await page.textContent('#tip'), /src\/raft\/\w+\.rs:\d+$/);
    assert.match(await page.innerText('#step h2'), /^step \d+ at /);
    await page.mouse.move(0, 0);
    await page.evaluate('hideTip(); show(...closeTo(1e6))');
    const one = await clickMessage(page, `!${IS_KNOWN}`);
    const [says, at] = await page.evaluate(`[run.texts[messages.says[${one}]], seconds(messages.sent[${one}])]`);
    const shown = await page.innerText('#step');
    assert((await page.innerText('#step h2')).endsWith(at) && shown.includes(says), `${at} ${says} in ${shown}`);
    const printed = outputOf(await page.textContent('#step .command'));
    assert(printed.split('\n').some((line) => line.includes(at) && line.includes(says)), printed);
  },

  async 'keeps the view in its address'(page) {
    await openWrite(page);
    await search(page, 'k1');
    await chip(page, 'n2').click();
    await page.locator('#stage').press('-');
    const { from, until } = await drawing(page);
    const seen = async () => [await page.inputValue('#search'), await shownOperations(page), await page.textContent('#step h2'),
      await chip(page, 'n2').getAttribute('aria-pressed')];
    const before = await seen();
    await page.click('#to-plots');
    await waitForAddress(page, 'view=plots');
    await page.reload();
    const after = await drawing(page);
    assert(await page.isVisible('#plots') && Math.abs(after.from - from) < 1 && Math.abs(after.until - until) < 1);
    await page.click('#to-timeline');
    assert.deepEqual(await seen(), before);
    await page.evaluate("location.hash = 'search=<b>k2&time=x&evidence=length&step=1,n99&hide=n99'");
    await page.waitForFunction(() => wanted === '<b>k2');
    assert.equal(await page.textContent('#found'), 'nothing matches “<b>k2”', 'a wrong address does no harm, and its text stays text');
  },

  async 'combines the words of a search, and ends it on Escape'(page) {
    const all = await shownOperations(page);
    const found = async (words) => { await search(page, words); return shownOperations(page); };
    const server = await page.evaluate("run.nodes[states.find(({ role }) => role === 'leader').node]");
    const [ofKey, ofServer] = [await found('k2'), await found(server)];
    assert.deepEqual(await found(server.toUpperCase()), ofServer);
    const both = await found(`K2 ${server}`);
    assert(both.length > 0 && both.length < ofKey.length);
    assert.deepEqual(both, ofKey.filter((id) => ofServer.includes(id)));
    assert.match(await page.textContent('#found'), new RegExp(`^${both.length} of ${all.length} operations`));
    assert.match(await search(page, 'k2 zebra'), /^nothing matches/);
    assert(await page.isVisible('#no-steps') && (await page.locator('#steps .row:visible').count()) === 0);
    await page.keyboard.press('Escape');
    assert.deepEqual([await page.inputValue('#search'), await page.textContent('#found'), await shownOperations(page)], ['', '', all]);
  },

  async 'shows a node alone with its messages and steps'(page) {
    await openWrite(page);
    const name = await page.textContent('#steps .on b');
    await chip(page, name).click({ modifiers: ['Shift'] });
    const texts = await drawnTexts(page);
    assert(texts.includes('others') && texts.some((text) => / (to|from) [nc]\d$/.test(text)), texts.join());
    assert.deepEqual(new Set(await page.locator('#steps .row:visible b').allTextContents()).difference(new Set([''])), new Set([name]));
  },

  async 'can be used with the keyboard'(page) {
    await page.keyboard.press('Escape');
    const tabTo = async (selector) => {
      for (let presses = 0; presses < 200; presses += 1) {
        await page.keyboard.press('Tab');
        if (await page.evaluate((wanted) => document.activeElement.matches(wanted), selector)) return;
      }
      assert.fail(`Tab does not reach ${selector}`);
    };
    const movesOnEnter = async () => {
      const before = await drawing(page);
      await page.keyboard.press('Enter');
      return (await drawing(page)).from !== before.from;
    };
    await tabTo('#evidence p');
    assert(await movesOnEnter());
    await tabTo('#steps .row');
    await page.keyboard.press('Enter');
    assert(await page.isVisible('#step'));
    await page.locator('#steps .row:visible').last().focus();
    await tabTo('#rows .row');
    assert(await movesOnEnter());
    assert.equal(await page.locator('#rows .row:focus').count(), 1, 'the note keeps the focus');
  },

  async 'is legible by day and by night'(page) {
    await openWrite(page);
    await chip(page, 'n2').click();
    await drawing(page);
    assert((await page.locator('#rows .away').count()) > 0);
    for (const colorScheme of ['light', 'dark']) {
      await page.emulateMedia({ colorScheme });
      assert.deepEqual(await faintTexts(page), []);
    }
  },
};

const compare = {
  async 'moves both runs together, and keeps that view'(page) {
    const frames = page.mainFrame().childFrames();
    assert.equal(frames.length, 2);
    for (const frame of frames) {
      assert.equal((await drawing(frame)).unseen, 0, 'each server is in sight');
      const { x, y, width, height } = await frame.locator('#stage').boundingBox();
      assert(x + width <= 1440 && y + height <= 900 && height > 500, 'the whole timeline is in the window');
    }
    assert(await isWhole(frames[0].locator('#evidence')));
    const [left, right] = await Promise.all(frames.map((frame) => frame.locator('#stage').boundingBox()));
    assert(Math.abs(left.y - right.y) < 1, 'the lanes of both are level');
    const before = await drawing(frames[0]);
    await frames[0].locator('#stage').press('-');
    const { from } = await drawing(frames[0]);
    assert(from < before.from, 'it zooms out');
    const beginsThere = (frame) => frame.waitForFunction((wanted) => Math.abs(document.body.dataset.from - wanted) < 1, from);
    await beginsThere(frames[1]);
    for (const side of ['failing', 'passing']) await waitForAddress(page, `${side}=time=${Math.round(from)},`);
    await page.reload();
    await Promise.all(page.mainFrame().childFrames().map(beginsThere));
  },
};

const passing = {
  async 'opens on the plots'(page) {
    assert(await page.isVisible('#plots'));
    await page.keyboard.press('t');
    assert((await drawing(page)).drawn > 100 && !(await page.isVisible('#plots')) && !(await page.isVisible('#steps')));
  },
};

module.exports = { lost, compare, passing };
