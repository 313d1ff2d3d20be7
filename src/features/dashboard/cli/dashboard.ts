import { type Command, Option } from 'commander'
import { LIMITS } from '../../../base/index.ts'
import {
  choiceKind,
  formatDuration as duration,
  eitherKind,
  integerKind,
  listKind,
  parseValueOrThrow,
  Refused,
  wordKind,
} from '../../../base/values/index.ts'
import { addCommand, type Cli } from '../../../cli/index.ts'
import { ago, type Column, renderTable } from '../../../cli/render/index.ts'
import {
  type BrowserSessionView,
  DASHBOARD_CALLS,
  DASHBOARD_RIGHTS,
  type SignInLinkRequest,
  type SignInLinkView,
} from '../spec.ts'

interface Options {
  readonly link?: boolean
  readonly on?: string
  readonly via?: string
  readonly may?: string
  readonly port?: string
  readonly list?: boolean
  readonly signOut?: string
}

const LINK_OPTIONS = ['link', 'on', 'via', 'may', 'port']
/** The default rights of a browser on another device. A phone is easily lost, so it may not see command lines or output, which can contain secrets. */
const COMPANION_RIGHTS = 'see,artifacts,stop'

export function addDashboardCommand(cli: Cli, program: Command): void {
  addCommand<Options>(cli, program, 'dashboard', {
    group: 'inspect',
    summary: 'show the mesh in your browser, or on your phone',
    values: { '--sign-out': ['all'] },
    description:
      'The page shows what `populi top` shows. It can stop tasks, run them again and drain machines, but it cannot start a new command. A link signs one browser in; after that, a bookmark is enough. On a machine without a desktop, the link is printed.',
    examples: ['populi dashboard', 'populi dashboard --on tailscale0', 'populi dashboard --sign-out all'],
    run: (options) =>
      options.list === true || options.signOut !== undefined ? list(cli, options) : open(cli, options),
  })
    .option('--link', 'print the link instead of opening a browser')
    .option('--on <interface>', 'make a link for another device in this WireGuard or Tailscale network')
    .addOption(new Option('--via <url>', 'make a link through your own proxy with TLS').conflicts('on'))
    .option(
      '--may <rights>',
      `some of ${DASHBOARD_RIGHTS.join()} (default: ${COMPANION_RIGHTS} with --on and --via, otherwise all)`,
    )
    .option('--port <number>', 'serve the page on this port from now on (at first 9848; 0: any free one)')
    .addOption(new Option('--list', 'list the browsers that are signed in').conflicts(LINK_OPTIONS))
    .addOption(new Option('--sign-out <id|all>', 'take back the key of a browser').conflicts(LINK_OPTIONS))
}

const proxyKind = wordKind('an address with TLS, such as https://desk.example.ts.net', (text) => {
  const url = URL.parse(text.includes('://') ? text : `https://${text}`)
  return url?.protocol === 'https:' ? `${url.origin}${url.pathname.replace(/\/?$/, '/')}` : new Refused()
})

const rightsKind = listKind(choiceKind(DASHBOARD_RIGHTS), {
  accepts: `some of ${DASHBOARD_RIGHTS.join(', ')}`,
  max: DASHBOARD_RIGHTS.length,
  splitsAtSpaces: true,
})

async function open(cli: Cli, { link, on, via, may, port }: Options): Promise<void> {
  const { io } = cli
  const client = cli.clientOf(DASHBOARD_CALLS)
  const isForHere = on === undefined && via === undefined
  const rights = may ?? (isForHere ? undefined : COMPANION_RIGHTS)
  let request: SignInLinkRequest = {
    may: rights === undefined ? undefined : parseValueOrThrow(rightsKind, '--may', rights),
    on: on?.trim(),
    via: via === undefined ? undefined : parseValueOrThrow(proxyKind, '--via', via),
    port: port === undefined ? undefined : parseValueOrThrow(integerKind(0, 65_535), '--port', port),
  }
  const hasDesktop = Boolean(io.env['DISPLAY'] || io.env['WAYLAND_DISPLAY'])
  if (isForHere && hasDesktop && link !== true && !cli.json) {
    // Restrict the link to this account, because every user can read the link in the browser's process arguments.
    const made = await client.pageLink({ ...request, account: io.account })
    if (await io.openInBrowser(made.link))
      return io.stdout.write(`${made.url} is open in your browser. You can bookmark it.\n`)
    request = { may: request.may }
  }
  const made = await client.pageLink(request)
  const picture = isForHere || !io.stdout.isTerminal ? '' : await renderQrCode(made.link)
  await cli.answer(made, () => `${picture}${made.link}\n`)
  if (!cli.json) await cli.say(advice(made, request))
}

function advice({ port }: SignInLinkView, { on, via }: SignInLinkRequest): string {
  const once = `Open this link within ${duration(LIMITS.pageCodeMsMax)}. It signs one browser in.\n`
  if (on !== undefined) return once
  return via === undefined
    ? `${once}For a browser on another machine, first connect from there with \`ssh -L ${port}:127.0.0.1:${port}\` to this one.\n`
    : `${once}Your proxy must lead to http://127.0.0.1:${port}.\n`
}

/** Renders a QR code with explicit colours, because many cameras cannot read an inverted one. */
async function renderQrCode(link: string): Promise<string> {
  const { renderUnicodeCompact } = await import('uqr')
  const lines = renderUnicodeCompact(link, { border: 2 }).split('\n')
  return lines.map((line) => `\u001b[97;40m${line}\u001b[0m\n`).join('')
}

async function list(cli: Cli, { signOut }: Options): Promise<void> {
  const kind = eitherKind(choiceKind(['all'] as const), integerKind(1, 1_000_000))
  const which = signOut === undefined ? undefined : parseValueOrThrow(kind, '--sign-out', signOut)
  const now = cli.io.now()
  const columns: readonly Column<BrowserSessionView>[] = [
    { title: 'ID', align: 'right', cell: ({ id }) => id },
    { title: 'BROWSER', cell: ({ name }) => name },
    { title: 'SIGNED IN', cell: ({ signedInUnixMs }) => ago(now - signedInUnixMs) },
    { title: 'USED', cell: ({ usedUnixMs }) => ago(now - usedUnixMs) },
    { title: 'OVER', cell: ({ on, via }) => on ?? via ?? 'loopback' },
    { title: 'MAY', cell: ({ may }) => may.join() },
  ]
  await cli.answer(await cli.clientOf(DASHBOARD_CALLS).browsers({ signOut: which }), (browsers) =>
    browsers.length === 0 ? 'No browser is signed in.\n' : renderTable(columns, browsers, cli.display),
  )
}
