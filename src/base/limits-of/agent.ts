/** The part of the limits about `populi mcp`. */
export const AGENT_LIMITS = {
  /** Time for one call of a tool, because many clients give up after 60 seconds. After it, the call fails with `agent.timeout`. */
  agentCallMsMax: 55_000,
  /** Time that a tool waits for a task to end. After it, the tool returns the task's current state. */
  agentWaitMsMax: 45_000,
  /** Calls of tools that are in progress. Further ones fail with `limit.exceeded`. */
  agentCallsMax: 32,
  /** One message of the client, which has at most a command and its variables. A longer one ends the connection. */
  agentMessageBytesMax: 1024 * 1024,
  /** Output in one result, which is about 4,000 tokens of text. The tool `output` reads the rest in pages. */
  agentPageBytesMax: 16 * 1024,
  /** A list of machines or tasks in one result, as JSON. The result says how many entries are left out. */
  agentListCharsMax: 12_000,
  /** A command, an error or a notice in a result. A longer one is cut. */
  agentTextCharsMax: 1000,
  /** The name of an agent in the audit log and in the session of its tasks. A longer one is cut. */
  agentNameCharsMax: 40,
  /** Time after the client disconnects for cancelling tasks whose ids the client never received. After it, the server exits. */
  agentStopMsMax: 1500,
} as const
