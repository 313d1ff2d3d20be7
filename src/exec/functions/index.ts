/**
 * exec/functions: runs functions that a program registered at its node, each call as an execution. A function of a
 * module runs in a *function host*, a process under the guardian that is reused for the next call. Other functions run
 * in the node's own process, which the guardian kills if a call outlives its lease. Decision:
 * `docs/decisions/0014-functions.md`.
 *
 *   FunctionRegistry ─┬─ FunctionHostPool ── FunctionHostProcess (HostedFunctionCall) ── guardian ── host-main ── handler
 *                     └─ InProcessFunctionCall ── handler        (NodeKillDeadline ── guardian)
 */
export type { FunctionContext, FunctionHandler, FunctionSpec } from './handler.ts'
export { isFunctionHost } from './host-process.ts'
export { stringifyJsonOrThrow } from './json-text.ts'
export { checkFunctionName, FunctionRegistry } from './registry.ts'
