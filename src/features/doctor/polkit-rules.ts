/** The commands that add a polkit rule for one action and one account. Polkit reads a new file at once. */
import { join } from 'node:path'
import { quoteForShell } from '../../base/index.ts'

/** Marks that the rule was added. The command creates this file because ordinary accounts cannot read polkit's rules. */
export const sleepRuleMarkerPath = (dataDir: string): string => join(dataDir, 'sleep-rule-added')

export const sleepLockRuleCommand = (user: string, dataDir: string): string =>
  `\`${addRule('inhibit-block-sleep', user, `populi-${user}`)} && ${quoteForShell(['touch', sleepRuleMarkerPath(dataDir)])}\``

export const suspendRuleCommand = (user: string): string =>
  `\`${addRule('suspend', user, `populi-suspend-${user}`)}\``

function addRule(action: string, user: string, file: string): string {
  const applies = `action.id == "org.freedesktop.login1.${action}" && subject.user == "${user}"`
  const rule = `polkit.addRule(function (action, subject) { if (${applies}) return polkit.Result.YES; });`
  return `echo '${rule}' | sudo tee /etc/polkit-1/rules.d/50-${file}.rules`
}

/** Advice for an account that lacks the rule, worded as part of a sentence. */
export const sleepRuleAdvice = (user: string, dataDir: string): string =>
  `polkit lets ${user} keep this machine awake only while logged in at its screen, so it may suspend in the middle of a task; to allow that always, run ${sleepLockRuleCommand(user, dataDir)}`
