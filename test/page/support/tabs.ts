import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'
import { startChromium } from '../../../bootstrap/bench/chromium.ts'
import { PATIENT } from '../../e2e/support/conditions.ts'

/** Starts Chromium for the tests of a file. @returns opens a tab in a browser profile of its own. An exception in the page fails the test. */
export function withChromium(): (url?: string, options?: BrowserContextOptions) => Promise<Page> {
  let browser: Browser
  beforeAll(async () => {
    browser = await startChromium(['rebound.test'])
  })
  afterAll(() => browser?.close())
  return async (url, options) => {
    const context = await browser.newContext(options)
    context.setDefaultTimeout(PATIENT.timeout)
    const errors: Error[] = []
    context.on('weberror', (error) => errors.push(error.error()))
    onTestFinished(async () => {
      await context.close()
      expect(errors).toEqual([])
    })
    const page = await context.newPage()
    if (url !== undefined) await page.goto(url)
    return page
  }
}

export const shows = (where: Page | Locator, text: string | RegExp): Promise<void> =>
  expect
    .poll(
      async () => (await ('goto' in where ? where.locator('body') : where).allInnerTexts()).join(),
      PATIENT,
    )
    .toMatch(text)

export const region = (page: Page, name: string): Locator => page.getByRole('region', { name, exact: true })
export const button = (where: Page | Locator, name: string): Locator =>
  where.getByRole('button', { name, exact: true })
