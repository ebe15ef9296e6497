// A real Chromium for the tests of the web UI: Debian's, which `.ci/toolchains` installs. Elsewhere the tests are skipped, and say so.
//
// State owned: the browser, and what its pages complained about. A violation of the content policy, an error in a script or a dialog of the browser
// fails the test in which it comes.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, onTestFinished } from 'vitest';
import { isMissing } from '../interop/programs.ts';
import { root } from '../support/root.ts';
import { chromiumPath, launchChromium } from './chromium.ts';

/** True if there is no browser for the tests; for `describe.skipIf`. */
export const hasNoBrowser = isMissing('Chromium', { command: chromiumPath, args: ['--version'] });

export interface Visit {
  readonly width?: number;
  readonly theme?: 'light' | 'dark';
  /** Pages of one visitor share their login. */
  readonly visitor?: BrowserContext;
}

export interface Visitors {
  /** A new page, by default of a new visitor. */
  open(url: string, visit?: Visit): Promise<Page>;
  /** Opens a page and signs in as guest. */
  enter(url: string, visit?: Visit): Promise<Page>;
}

export const signIn = async (page: Page, user = 'guest', password = 'guest'): Promise<void> => {
  await page.getByLabel('Username').fill(user);
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Sign in' }).click();
};

/** Serves a page that loads this file of `node_modules`, until the test ends. Returns the port on 127.0.0.1. */
export async function servePage(library: string): Promise<number> {
  const script = readFileSync(join(root, 'node_modules', library));
  const pages = createServer(({ url }, response) =>
    response.end(url === '/library.js' ? script : '<!doctype html><script src="/library.js"></script>'),
  );
  await once(pages.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void pages.close());
  return (pages.address() as AddressInfo).port;
}

export function useBrowser(): () => Visitors {
  let browser: Browser | null = null;
  const contexts = new Set<BrowserContext>();
  const complaints: string[] = [];
  beforeAll(async () => {
    browser = await launchChromium();
  });
  afterEach(async () => {
    for (const context of contexts) await context.close();
    contexts.clear();
    expect(complaints.splice(0)).toEqual([]);
  });
  afterAll(async () => {
    await browser?.close();
  });
  const open = async (url: string, { width = 1280, theme = 'light', visitor }: Visit = {}): Promise<Page> => {
    const viewport = { width, height: 800 };
    // Far from UTC, which the API takes for times without a zone.
    const timezoneId = 'Asia/Kolkata';
    const context =
      visitor ?? (await browser!.newContext({ viewport, colorScheme: theme, reducedMotion: 'reduce', timezoneId }));
    contexts.add(context);
    const page = await context.newPage();
    page.on('console', (message) => {
      // The console also reports requests to a node that is gone, and answers that are errors.
      if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
        complaints.push(message.text());
    });
    page.on('pageerror', (error) => complaints.push(error.stack ?? error.message));
    page.on('dialog', (dialog) => {
      complaints.push(`dialog: ${dialog.message()}`);
      void dialog.dismiss();
    });
    await page.goto(url);
    return page;
  };
  const enter = async (url: string, visit?: Visit): Promise<Page> => {
    const page = await open(url, visit);
    await signIn(page);
    await page.getByRole('navigation').waitFor();
    return page;
  };
  return () => ({ open, enter });
}
