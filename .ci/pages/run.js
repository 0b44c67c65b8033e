// Uses the pages that .ci/browser has written, as a person would at 1440 by 900. Each check gets its page freshly opened from its file.
'use strict';

const assert = require('node:assert/strict');
const { pathToFileURL } = require('node:url');
const { chromium } = require('playwright-core');

const [executablePath, folder] = process.argv.slice(2);

/** The checks of each page, by the name of its file. */
const PAGES = { ...require('./timeline'), ...require('./real_server'), ...require('./reports') };

async function runCheck(context, file, name, check) {
  const page = await context.newPage();
  const url = pathToFileURL(`${folder}/${file}.html`).href;
  const errors = [];
  page.on('pageerror', (error) => errors.push(error.message));
  page.on('request', (request) => request.url().startsWith(url) || errors.push(`it loads ${request.url()}`));
  try {
    await page.goto(url);
    await check(page);
    assert.deepEqual(errors, []);
    console.log(`ok      ${file}.html: ${name}`);
  } catch (error) {
    console.error(`FAILED  ${file}.html: ${name}\n`, error, errors);
    await page.screenshot({ path: `${folder}/${file} ${name}.png` });
    process.exitCode = 1;
  }
  await page.close();
}

(async () => {
  const args = ['--disable-background-networking', '--disable-component-update', '--disable-sync', '--disable-quic'];
  const browser = await chromium.launch({ executablePath, args });
  try {
    const context = await browser.newContext({ viewport: { width: 1440, height: 900 } });
    context.setDefaultTimeout(10_000);
    for (const [file, checks] of Object.entries(PAGES)) {
      for (const [name, check] of Object.entries(checks)) await runCheck(context, file, name, check);
    }
  } finally {
    await browser.close();
  }
})().catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
