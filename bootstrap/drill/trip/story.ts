/** The first weeks of a laptop and a desktop, typed as in the manual. Each chapter begins where the one before has ended. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { DrillFailure } from '../drill-failure.ts'
import type { Host } from './host.ts'
import type { Tailnet } from './tailnet.ts'
import { CONTROL, connect, type TripWorld } from './world.ts'

export interface Chapter {
  readonly name: string
  readonly play: (world: TripWorld, tailnet: Tailnet, clock: { restart(): void }) => Promise<void>
}

const TUTORIAL = readFileSync(join(import.meta.dirname, '../../../docs/getting-started.md'), 'utf8')
const TRAINING = /```python\n([^`]+)```/.exec(TUTORIAL)?.[1] ?? ''
const HEALTHY = /^Nothing is wrong/

async function trains(laptop: Host, on: Host): Promise<void> {
  const script = `cd "$(mktemp -d -p .)"; cat >train.py
    id=$(populi submit --on ${on.name} --files -- python3 train.py); populi wait $id >&2; cat model.txt`
  const model = await laptop.does(script, TRAINING)
  if (model !== '3.00') throw new DrillFailure(`the model is ${model}`)
}

/** @param number the address that the router gives it afterwards. */
async function reboot(desk: Host, number: number): Promise<void> {
  await desk.does('populi down; ip link set eth0 down')
  await connect(desk, 'home', number)
  await desk.does('populi up --detach')
}

/** Types the first command of a remedy. */
const obey = (host: Host, [, command]: RegExpExecArray): Promise<string> => host.does(command ?? 'false')

/** Starts a copy at home, and a command at the moment in which `leave` has ended the path. */
async function leavesDuringCopy(
  { laptop, desk }: TripWorld,
  leave: () => Promise<unknown>,
  clock: { restart(): void },
): Promise<void> {
  await laptop.reaches(desk, 'lan')
  await desk.does('head -c 30M /dev/urandom >big')
  // The copy cannot end on the LAN, which carries only a part of it.
  await desk.does(
    'iptables -A OUTPUT -d 192.168.1.0/24 -p tcp -m connbytes --connbytes 10000000: --connbytes-dir reply --connbytes-mode bytes -j DROP',
  )
  const copied = laptop.does('rm -f big; populi cp desk:big .; sha256sum <big')
  copied.catch(() => undefined)
  await desk.prints('iptables -nvxL OUTPUT', /^ +[1-9]\d* +\d+ DROP/m)
  await leave()
  clock.restart()
  await desk.does(
    'iptables -D OUTPUT $(iptables -nL OUTPUT --line-numbers | awk "/connbytes/ { print \\$1 }")',
  )
  await laptop.does('populi run --on desk -- true')
  if ((await copied) !== (await desk.does('sha256sum <big'))) throw new DrillFailure('the copy differs')
}

export const STORY: readonly Chapter[] = [
  {
    name: 'desk and laptop join with the default answers',
    play: async ({ desk, laptop }) => {
      const [, words = ''] = await desk.converse('populi up', ['', '', 'y'], /\n {2}(\w+ \w+ \w+)\r/)
      await laptop.converse('populi up', [words, '', ''], /node is running/)
      await laptop.prints('populi status', /^listen +\/ip4\/127\.0\.0\.1\/\S+$/m)
      await trains(laptop, desk)
    },
  },
  {
    name: 'desk reboots',
    play: async ({ desk, laptop }, _, clock) => {
      await reboot(desk, 10)
      clock.restart()
      await laptop.reaches(desk)
    },
  },
  {
    name: 'desk reboots, and gets another address',
    play: async ({ desk, laptop }, _, clock) => {
      await reboot(desk, 11)
      await laptop.reaches(desk)
      await reboot(desk, 10)
      clock.restart()
      await laptop.reaches(desk)
    },
  },
  {
    name: 'Tailscale is added after the laptop has left home, and the printed command allows it',
    play: async ({ desk, laptop }, tailnet, clock) => {
      await connect(laptop, 'cafe', 57)
      await tailnet.add(desk)
      await tailnet.add(laptop)
      await laptop.prints('populi status', /shares the network tailscale0 with desk/)
      await obey(desk, await desk.prints('populi doctor', /`(populi up --on tailscale0)`/))
      clock.restart()
      await laptop.reaches(desk, 'overlay')
    },
  },
  {
    name: 'the laptop trains from a café with the addresses of home, and nothing is wrong',
    play: async ({ desk, laptop }) => {
      await trains(laptop, desk)
      for (const host of [laptop, desk]) await host.prints('populi doctor', HEALTHY)
      if (/^problem/m.test(await desk.does('populi status'))) throw new DrillFailure('desk reports a problem')
    },
  },
  {
    name: 'the laptop comes back, and uses the LAN',
    play: async ({ desk, laptop }) => {
      await connect(laptop, 'home', 20)
      await laptop.reaches(desk, 'lan')
    },
  },
  {
    name: 'a copy and a command go on when the laptop leaves',
    play: async (world, _, clock) => {
      await leavesDuringCopy(world, () => connect(world.laptop, 'cafe', 57), clock)
    },
  },
  {
    name: 'the same when the LAN falls silent, and the laptop keeps its address',
    play: async (world, _, clock) => {
      const { desk, laptop } = world
      await connect(laptop, 'home', 20)
      await leavesDuringCopy(
        world,
        () => desk.does('iptables -I INPUT -s 192.168.1.20 -p tcp -j DROP'),
        clock,
      )
      await desk.does('iptables -D INPUT -s 192.168.1.20 -p tcp -j DROP')
    },
  },
  {
    name: 'a container joins through a SOCKS5 proxy, trains, and finds the mesh again without the variable',
    play: async ({ desk, laptop, box }, tailnet) => {
      const proxy = await tailnet.addInUserspace(box)
      await laptop.does('populi up --on tailscale0')
      const invite = await desk.does('populi invite --role worker')
      await box.does(`ALL_PROXY=${proxy} populi up --join - --lend --detach`, invite)
      await laptop.reaches(box, 'overlay')
      await trains(laptop, box)
      await box.does('populi down; populi up --join - --lend --detach', invite)
      for (const other of [desk, laptop]) await box.reaches(other, 'overlay')
      await box.prints('populi doctor', HEALTHY)
    },
  },
  {
    name: 'desk shows its address in the tailnet with the words, and serves its page under its names',
    play: async ({ desk, laptop }) => {
      const [, address] = await desk.converse(
        'populi invite',
        [],
        /type 192\.168\.1\.10, or (\S+) over tailscale0/,
      )
      await desk.does('populi dashboard --on tailscale0')
      const status = (name: string): string =>
        `curl -so /dev/null -w '%{http_code}' -H 'Host: ${name}:9848' http://${address}:9848/`
      for (const name of ['desk', 'desk.tail1234.ts.net']) await laptop.prints(status(name), /^200$/)
      await laptop.prints(status('desk.example.org'), /^403$/)
    },
  },
]

const admin = (host: Host, what: string, machine: Host, value: string | number): Promise<string> =>
  host.does(`curl -sf 'http://${CONTROL}:9911/lab/${what}?machine=${machine.name}&value=${value}'`)

/** Faults that only the real Tailscale has. */
export const TAILSCALE_STORY: readonly Chapter[] = [
  {
    name: 'the laptop reports that the key of desk expires',
    play: async ({ desk, laptop }) => {
      await admin(laptop, 'key-days', desk, 5)
      await laptop.prints('populi doctor', /^desk: The Tailscale key of desk expires in 5 days/m)
      await admin(laptop, 'key-days', desk, 180)
    },
  },
  {
    name: 'desk accepts a route to its own network, until the remedy is applied',
    play: async ({ desk, laptop, box }) => {
      await admin(laptop, 'route', box, '192.168.1.0/24')
      await desk.does('tailscale set --accept-routes')
      await obey(
        desk,
        await laptop.prints('populi doctor', /^desk: .*`(sudo tailscale set --accept-routes=false)`/m),
      )
      await laptop.prints('populi doctor', HEALTHY)
    },
  },
  {
    name: 'with --shields-up the laptop finds desk after a reboot, and the doctor names the option',
    play: async ({ desk, laptop }) => {
      await connect(laptop, 'cafe', 57)
      await laptop.does('tailscale set --shields-up')
      await reboot(desk, 10)
      await laptop.reaches(desk, 'overlay')
      await obey(
        laptop,
        await desk.prints(
          'populi doctor laptop',
          /^laptop: .*\d, because of .*`(sudo tailscale set --shields-up=false)`/m,
        ),
      )
      await laptop.prints('populi doctor', HEALTHY)
    },
  },
  {
    name: 'an access rule keeps the laptop out: desk dials it, and the doctor names the rule',
    play: async ({ desk, laptop }) => {
      await admin(laptop, 'only-port', desk, 22)
      await laptop.does('populi down; populi up --detach')
      await laptop.reaches(desk, 'overlay')
      await trains(laptop, desk)
      await laptop.prints(
        'populi doctor',
        /^desk: .* probably because of an access rule of the tailnet, so /m,
      )
    },
  },
]
