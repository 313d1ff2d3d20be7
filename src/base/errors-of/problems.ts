import { type ErrorEntry, entry } from '../error-entry.ts'

/** Persistent health problems, shown by `doctor`, `status`, `top`, the dashboard and the metrics. */
export const HEALTH_PROBLEM_ERRORS = {
  'problem.quarantine': entry(
    'it is in quarantine, so it gets no tasks',
    503,
    1,
    'to end that, run `populi admin quarantine {node} --off` on an admin',
  ),
  'problem.maintenance': entry(
    'it is in maintenance without an end, so it gets no tasks',
    503,
    1,
    'to end that, run `populi admin maintenance {node} --off` on an admin',
  ),
  'problem.order_lifted': entry(
    '{node} has itself lifted the {order} that this machine ordered, and gets tasks again',
    503,
    1,
    'if you do not trust it, run `populi expel {node}`; `{accept}` accepts the change',
  ),
  'problem.order_ended': entry(
    'the {order} of the legacy client {node} has ended, because the client left the mesh; it gets work again once it joins',
    503,
    1,
    '`{again}` gives an order that stays with the name; `{accept}` accepts the change',
  ),
  'problem.rollout': entry(
    'a rollout is under way, so only some tasks of this machine go to the others',
    503,
    1,
    '`populi rollout check` shows the stage, and `populi rollout end` lets all tasks go',
  ),
  'problem.gpu_blocked': entry(
    'the small program {program} (pid {pid}) keeps all tasks from this GPU',
    503,
    1,
    'if it is no work of yours, end it; to let tasks run beside every program with this name, add "{program}" to `gpu.ignorePrograms` in populi.toml on {node} and restart the node there',
  ),
  'problem.clock_unreliable': entry(
    'the boot clock of {node} {fault} compared with the other machines, so {node} gets only tasks that do not move when it is lost',
    503,
    1,
    'if {node} is a virtual machine, write `clock = "unreliable"` below [lease] in its populi.toml, so that this holds from each start; then restart the node there',
  ),
  'problem.server_down': entry(
    'the server {name} {fault}',
    503,
    1,
    '`populi logs {taskId}` shows its output, and `populi restart {taskId}` starts it with the code as it is now',
  ),
  'problem.schedule_failing': entry(
    'the schedule {name} {result}',
    503,
    1,
    '`populi schedule show {name}` lists its runs; if the command is safe to repeat, `populi schedule run -f {name}` tries it now',
  ),
  'problem.schedule_stuck': entry(
    'the schedule {name} cannot run: {why}',
    503,
    1,
    '`populi schedule show {name}` shows what it needs, and `populi schedule pause {name}` stops it',
  ),
  'problem.schedule_orphaned': entry(
    'the schedule {name} does not run, because its author {author} has left the mesh',
    503,
    1,
    '`populi schedule adopt {name}` shows what it runs, and lets you take it over',
  ),
} as const satisfies Record<string, ErrorEntry>
