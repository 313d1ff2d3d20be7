/** The root component: problems, machines, tasks, and the open dialog. */

import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { counted, OLD_MS, shown, summaryOf, timeSince } from '../../overview/render/index.ts'
import type { PageCalls } from '../spec.ts'
import { SignOut } from './actions.tsx'
import { Banners, Trouble } from './banners.tsx'
import type { Failure } from './calls.ts'
import { refresh, useLive, useNow, useOpened } from './live.ts'
import { MachineDetails } from './machine-details.tsx'
import { Machines } from './machines.tsx'
import { Dialog, Sentence } from './parts.tsx'
import type { Action, Scene } from './scene.ts'
import { TaskDetails } from './task-details.tsx'
import { Tasks } from './tasks.tsx'

/** Long enough to read an error with its remedy. */
const NOTE_MS = 10_000

/** @param refusal why the link with which the page was opened did not work. */
export function App({ refusal }: { refusal: Failure | undefined }): VNode {
  const { value, failure, heardAt } = useLive('look', {})
  const isOut = failure?.code === 'page.signed_out'
  if (value !== undefined && !isOut) return <Mesh look={value} failure={failure} heardAt={heardAt} />
  return (
    <main class="door">
      <h1>Populi</h1>
      <Trouble failure={isOut && value === undefined ? (refusal ?? failure) : failure} />
    </main>
  )
}

interface MeshProps {
  readonly look: PageCalls['look']['gets']
  readonly failure: Failure | undefined
  readonly heardAt: number
}

function Mesh({ look, failure, heardAt }: MeshProps): VNode {
  const { view } = look
  const now = useNow()
  const [filter, setFilter] = useState('')
  const [opened, close] = useOpened()
  const { begin, question, note } = useActions()
  const isOld = failure !== undefined || now - heardAt >= OLD_MS
  const scene: Scene = { ...look, begin, time: view.atUnixMs + (isOld ? 0 : now - heardAt) }
  const details = detailsOf(opened, scene)
  useEffect(() => {
    document.title = `Populi on ${view.node}`
  }, [view.node])
  return (
    <>
      <header>
        <h1>Populi on {view.node}</h1>
        <span class={`tag ${isOld ? 'red' : 'green'}`}>
          {isOld ? `not live: ${timeSince(heardAt, now)} old` : 'live'}
        </span>
        <p class="dim">{summaryOf(view).join(' · ')}</p>
        <input
          type="search"
          placeholder="Filter"
          aria-label="Filter machines and tasks"
          onInput={({ currentTarget }) => setFilter(currentTarget.value.trim())}
        />
      </header>
      <Trouble failure={failure} />
      <main class={isOld ? 'old' : undefined}>
        <Banners banners={view.banners} />
        <Lists filter={filter} scene={scene} />
      </main>
      <footer>
        <p class="dim">
          Leader: {view.authority.leader ?? 'none'} · Voters: {view.authority.voters.join(', ') || 'unknown'}
        </p>
        <SignOut scene={scene} />
      </footer>
      {details === undefined ? (
        note
      ) : (
        <Dialog kind="details" label="Details" onClose={close}>
          <Trouble failure={failure} />
          <div class={isOld ? 'sheet old' : 'sheet'}>{details}</div>
          {note}
        </Dialog>
      )}
      {question}
    </>
  )
}

function Lists({ filter, scene }: { filter: string; scene: Scene }): VNode {
  const { machines, running, waiting, ended } = shown(scene.view, filter)
  const more = machines.reduce((sum, { moreTasks }) => sum + moreTasks, 0)
  const none = (text: string): string => (filter === '' ? text : 'No task matches.')
  return (
    <>
      <Machines machines={machines} scene={scene} />
      <Tasks
        title="Running"
        tasks={running}
        none={none('Nothing runs. `populi submit -- COMMAND` starts a task.')}
        scene={scene}
      />
      <Tasks title="Waiting, and why" tasks={waiting} none={none('Nothing waits.')} scene={scene} />
      {more > 0 && (
        <p class="wide dim">
          <Sentence text={`And ${counted(more, 'task')} more: \`populi tasks\` lists those of a machine.`} />
        </p>
      )}
      <Tasks isWide title="Ended" tasks={ended} scene={scene} />
    </>
  )
}

function detailsOf(opened: URLSearchParams, scene: Scene): VNode | undefined {
  const taskId = opened.get('task')
  if (taskId !== null) return <TaskDetails key={taskId} taskId={taskId} scene={scene} />
  const machine = scene.view.machines.find(({ nodeId }) => nodeId === opened.get('machine'))
  return machine && <MachineDetails key={machine.nodeId} machine={machine} scene={scene} />
}

/** Asks for confirmation if an action needs it, and shows its result. */
function useActions(): { begin: Scene['begin']; question: VNode | undefined; note: VNode } {
  const [asked, setAsked] = useState<Action>()
  const [result, setResult] = useState('')
  useEffect(() => {
    const timer = setTimeout(() => setResult(''), NOTE_MS)
    return () => clearTimeout(timer)
  }, [result])
  const run = (action: Action): void => {
    setResult('One moment…')
    void action.run().then(setResult).then(refresh)
  }
  return {
    begin: (action) => (action.question === undefined ? run(action) : setAsked(action)),
    question: asked && (
      <Dialog kind="question" label={asked.label} onClose={() => setAsked(undefined)}>
        <p>
          <Sentence text={asked.question ?? ''} />
        </p>
        <form method="dialog">
          <button type="submit">Go back</button>
          <button type="submit" class="danger" onClick={() => run(asked)}>
            {asked.label}
          </button>
        </form>
      </Dialog>
    ),
    note: (
      <output class="note">
        {result !== '' && (
          <p>
            <Sentence text={result} />
          </p>
        )}
      </output>
    ),
  }
}
