/**
 * The variables that hold the node's tokens and keys, under their legacy and current names. A command may come from another machine, and
 * must not be able to act as the node.
 */
const SECRET = /^(VOX_MESH|VOX_ORCHESTRATOR|POPULI)_(.*_)?(TOKEN|SECRET|KEY|PASSWORD|PASSPHRASE|INVITE)$/

/** Whether an environment variable of this name holds a secret of the node, which commands never get. */
export const isSecretVariable = (name: string): boolean => SECRET.test(name)
