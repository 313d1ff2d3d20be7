import { z } from 'zod'
import { tryOrUndefined } from '../../../../base/index.ts'
import type { MetaStore } from '../../../../store/index.ts'

const KEY = 'reactions'
const withoutFloodsSchema = z.looseObject({ judge: z.looseObject({ floods: z.never().optional() }) })

/** Version 0.2 did not store which rules are muted for firing too often. */
export async function migrateRuleState(meta: MetaStore): Promise<void> {
  const json = new TextDecoder().decode(meta.get(KEY))
  const state = tryOrUndefined(() => withoutFloodsSchema.parse(JSON.parse(json)))
  if (state === undefined) return
  const upgraded = { ...state, judge: { ...state.judge, floods: [] } }
  await meta.put(KEY, new TextEncoder().encode(JSON.stringify(upgraded)))
}
