/** The steps of an attempt: its data sets are fetched before its copy is filled, and installed in it afterwards. */

import { z } from 'zod'
import { formatNoticeLines, toCodedError } from '../../../base/index.ts'
import { type AttemptStep, StepFailure, type StepInit, type StepOutput } from '../../../node/index.ts'
import { failForChangedDataset, isDiskError, type Outcome } from '../../../task/index.ts'
import { listDatasets } from '../core/dataset.ts'
import type { DatasetFetcher } from './fetcher.ts'
import type { DatasetInstaller, FetchedDataset } from './installer.ts'

/** The data sets that the command reads at their source, and their states at its start. */
const originalsSchema = z.array(z.object({ name: z.string(), original: z.string(), state: z.string() }))
type Originals = z.output<typeof originalsSchema>

/** Another worker may have the space, or a copy. */
function throwAsStepFailure(thrown: unknown): never {
  const { code, message, hint } = toCodedError(thrown)
  const isOfDisk = code === 'dataset.no_room' || (isDiskError(code) && code !== 'files.unreadable')
  const cause = isOfDisk || code === 'dataset.source_away' ? 'files-missing' : 'spawn-failed'
  throw new StepFailure(cause, `${message}; ${hint}`, code)
}

export class DatasetSteps {
  private readonly fetcher: DatasetFetcher
  private readonly installer: DatasetInstaller

  constructor(fetcher: DatasetFetcher, installer: DatasetInstaller) {
    this.installer = installer
    this.fetcher = fetcher
  }

  list(init: StepInit): readonly AttemptStep[] {
    const { record } = init
    const inside = this.installer.buildStepInside(init)
    if (inside) return [inside]
    if (record.resources?.datasets === undefined) return []
    const fetched: FetchedDataset[] = []
    let originals: Originals = []
    const releases: (() => void)[] = []
    const release = (): void => {
      for (const one of releases.splice(0)) one()
    }
    const fetch = async (): Promise<StepOutput> => {
      let notices = ''
      for (const dataset of listDatasets(record.resources)) {
        const { folder, original, summary, ...held } = await this.fetcher.fetch({ ...init, dataset })
        releases.push(held.release)
        fetched.push({ ...summary, name: dataset.name, folder, original })
        notices += formatNoticeLines(held.notices)
      }
      originals = originalsSchema.parse(fetched.filter(({ original }) => original !== undefined))
      return { notices, ...(originals.length > 0 && { saved: { originals: JSON.stringify(originals) } }) }
    }
    const fetching: AttemptStep = {
      phase: 'fetch',
      prepare: () => fetch().catch(throwAsStepFailure).finally(release),
      start: () => fetch().catch(throwAsStepFailure),
      resume: ({ originals: saved = '[]' }) => {
        originals = originalsSchema.parse(JSON.parse(saved))
        return undefined
      },
      cleanUp: (outcome) => {
        release()
        return originals.length > 0 && outcome.cause === 'exited'
          ? this.checkOriginals(originals, outcome)
          : undefined
      },
    }
    return [fetching, this.installer.buildStep(init, fetched)]
  }

  private async checkOriginals(originals: Originals, outcome: Outcome): Promise<Partial<Outcome>> {
    const changes = originals.map(({ name, original, state }) =>
      this.fetcher.findChange(name, original, state),
    )
    const change = (await Promise.all(changes)).find(Boolean)
    return change ? failForChangedDataset(outcome, change) : {}
  }
}
