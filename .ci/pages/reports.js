// Checks of the pages without a script: those of `run --vary` and of `check`.
'use strict';

const assert = require('node:assert/strict');
const { faintTexts, isWhole, outputOf } = require('./tools');

const vary = {
  async 'says how it was made, and what load was offered'(page) {
    assert.match(await page.textContent('#command'), /run .*lost\.toml --vary/);
    assert(await isWhole(page.locator('#command')));
    const file = page.locator('details', { hasText: /lost\.toml; netsplit [\d.]+, build [\da-f]{8}/ });
    assert.match(await file.textContent(), /mode = "raft"/);
    const rows = await page.locator('table').first().evaluate((table) => [...table.rows].map((row) => [...row.cells].map((cell) => cell.textContent)));
    assert.deepEqual(rows.map((row) => row[rows[0].indexOf('offered/s')]), ['offered/s', '40', '40']);
    assert.match(await page.innerText('ul'), /not the capacity/);
    assert.deepEqual(await faintTexts(page), []);
  },

  async 'names the guarantee, the seed and the command of a failure'(page) {
    assert.match(await page.textContent('.failure b'), /bug=loses_append_flush, seed 1$/);
    assert.equal(await page.locator('.failure').count(), 1);
    const [, guarantee] = outputOf(`${await page.textContent('.failure code')} | grep VIOLATED`).match(/VIOLATED (\w+)/);
    assert((await page.textContent('.failure pre')).includes(guarantee));
  },
};

const check = {
  async 'explains the anomaly and its edges'(page) {
    assert.deepEqual((await page.locator('.terms dt').allTextContents()).sort(), ['G-single-item', 'rw', 'wr']);
    assert.match(await page.innerText('.terms'), /exactly one rw edge.*read a write of the first.*replaced a version/s);
  },
};

module.exports = { vary, check };
