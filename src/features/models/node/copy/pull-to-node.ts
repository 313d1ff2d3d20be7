/** Handles `ollama pull MODEL@NODE` at the model proxy: copies the model to that node, and reports progress in ollama's format. */

import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { CodedError, hasReverseProxyHeaders, isLocalHost } from '../../../../base/index.ts'
import { isLoopback } from '../../../../base/values/index.ts'
import type { Client } from '../../../../node/control/index.ts'
import { createNoSuchNodeError } from '../../../../node/index.ts'
import { type PullHandler, refusePull } from '../../http/pull.ts'
import { type CopyModelNotice, MODELS_CALLS } from '../../spec.ts'
import type { CopyContext } from './context.ts'
import { splitModelAndNode } from './copy-command.ts'

export function createOllamaPullHandler(
  context: CopyContext,
  copy: Client<typeof MODELS_CALLS>['copyModel'],
): PullHandler {
  return async (pull) => {
    const { question, reply, response, cancel } = pull
    const { model, node } = splitModelAndNode(context, question.model ?? '')
    const mistyped = /@([\w.-]+)$/.exec(model)?.[1]
    if (node === undefined && mistyped !== undefined) throw createNoSuchNodeError(mistyped, context.names())
    if (node === undefined) return refusePull(pull)
    if (!(await isLocalProgram(context, response.req)))
      throw new CodedError('models.pull_forbidden', { model, node })
    const refusal = context.rights.refusalHere(MODELS_CALLS.copyModel.roles)
    if (refusal !== undefined) throw refusal
    const left = new AbortController()
    const hasLeft = once(left.signal, 'abort')
    cancel.during(() => left.abort())
    const isStream = !/"stream"\s*:\s*false/.test(question.body.toString())
    const sink = reply.from(node)
    if (isStream) sink.head(200, 'application/x-ndjson')
    const report = async (notice: CopyModelNotice): Promise<void> => {
      if (!isStream) return
      const lines = linesOf(notice).map((line) => `${JSON.stringify(line)}\n`)
      const drained = sink.data(Buffer.from(lines.join('')))
      if (drained !== undefined) await Promise.race([drained, hasLeft])
    }
    await copy({ model, to: node, replaces: false }, report, left.signal)
    if (cancel.reason !== undefined) throw cancel.reason
    if (isStream) reply.finish()
    else reply.json(200, { status: 'success' })
  }
}

/** Whether the caller is a local program. Only those may pull: the token and `models.origins` allow queries, not filling other machines' disks. */
async function isLocalProgram(
  { mayBeGuest }: CopyContext,
  { headers, socket }: IncomingMessage,
): Promise<boolean> {
  const isOnLoopback = isLoopback(socket.localAddress ?? '')
  const isDirect = isOnLoopback && isLocalHost(headers.host ?? '') && !hasReverseProxyHeaders(headers)
  return isDirect && headers.origin === undefined && (await mayBeGuest?.(socket)) !== true
}

function linesOf(notice: CopyModelNotice): readonly object[] {
  switch (notice.type) {
    case 'progress':
      return notice.blobs.map(({ digest, bytes, bytesTotal }) => ({
        status: `pulling ${digest.slice('sha256:'.length).slice(0, 12)}`,
        digest,
        total: bytesTotal,
        completed: bytes,
      }))
    case 'waiting':
      return [{ status: `waiting for ${notice.node}` }]
    case 'copied': {
      const { from, to, isUnchanged, differs } = notice
      const warning = differs.length === 0 ? '' : `, where ollama has changed: ${differs.join(', ')}`
      const status = isUnchanged ? `${to} already has the model` : `copied from ${from} to ${to}${warning}`
      return [{ status }, { status: 'success' }]
    }
  }
}
