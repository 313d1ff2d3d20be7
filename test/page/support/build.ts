/** Bundles the page before its tests, so that they see the present sources. */
import { join } from 'node:path'
import { bundlePage } from '../../../bootstrap/build/page.ts'
import { ROOT } from '../../tidy/repository.ts'

export async function setup(): Promise<void> {
  await bundlePage(ROOT, join(ROOT, 'dist'))
}
