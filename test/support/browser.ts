/** The console in Chromium. */
import { type Browser, chromium, type Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import { findOnPath } from './http.js';
import { WAIT_MS } from './timeouts.js';

const executablePath = process.env.CHROMIUM ?? findOnPath('chromium');

export const hasBrowser = Boolean(executablePath);
export const launchBrowser = () =>
  chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] });

/** Holds the requests to an endpoint until the returned function is called. */
export async function hold(page: Page, endpoint: string): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  await page.route(`**/api/${endpoint}`, (route) => promise.then(() => route.fallback()));
  return resolve;
}

/** Opens a tab that must end without script errors, dialogs, policy violations or requests for other resources. */
export async function openConsole(browser: Browser, port: number) {
  const page = await browser.newPage();
  page.setDefaultTimeout(WAIT_MS);
  const url = `http://127.0.0.1:${port}/`;
  const faults: unknown[] = [];
  page.on('pageerror', (error) => faults.push(error)).on('dialog', (dialog) => faults.push(dialog.message()));
  page.on('console', (message) => /Content Security/.test(message.text()) && faults.push(message.text()));
  page.on(
    'request',
    (request) => request.url().replace(/(api\/|#).*/, '') === url || faults.push(request.url()),
  );
  onTestFinished(async () => {
    await page.close();
    expect(faults).toEqual([]);
  });
  await page.goto(url);
  const click = (name: string | RegExp) => page.getByRole('button', { name, exact: true }).click();
  const go = (name: string) => page.getByRole('link', { name }).click();
  const see = (text: string | RegExp, region?: string) =>
    (region ? page.getByRole('region', { name: region }) : page).getByText(text).first().waitFor();
  const signIn = async (user: string, password = 'secret') => {
    await page.getByLabel('User').fill(user);
    await page.getByLabel('Password').fill(password);
    await click('Sign in');
  };
  const move = async (slots: string, targetPort: number) => {
    await click('Move slots');
    await page.getByLabel('Slots', { exact: true }).fill(slots);
    await page.getByLabel('Target').selectOption({ label: `127.0.0.1:${targetPort}` });
    await click('Preview');
    await click(/^Move \d/);
  };
  return { page, click, go, see, signIn, move };
}
