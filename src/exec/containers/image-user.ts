/** Lets the node's account act as the user of an image, so that the guardian can signal the command and the results belong to the account (ADR 0085). */
import { CodedError, formatNoticeLines, LIMITS, notice } from '../../base/index.ts'
import type { ResolvedImage } from '../execution.ts'
import { NODE_CONTAINER_LABEL } from './places.ts'
import { askEngine, type EngineContext } from './volumes.ts'

export interface ContainerAccount {
  /** The account of the node, as the container sees it. */
  readonly user: string
  readonly env: Readonly<Record<string, string>>
  /** Replaces the option `--userns=host`. */
  readonly userOptions?: readonly string[]
  /** A derived image to run instead, in which the user's files belong to the account. */
  readonly adaptedImageId?: string | undefined
}

interface ImageUser {
  readonly name: string
  readonly uid: string
  readonly gid: string
  readonly home: string
}

/** `name` is that of the task's container. The temporary containers take it, so that they are removed after a failure or crash. */
type UserContext = EngineContext & { readonly name: string; readonly signal: AbortSignal }

/** Takes the old uid, the new uid, a line for /etc/passwd and the home. Root owns the whole image, so only its home, its working folder and what others cannot read change hands. */
const ADAPT_SCRIPT = `
users=$(cat /etc/passwd); printf '%s\\n' "$3" "$users" > /etc/passwd
if [ "$1" != 0 ]; then find / -xdev -user "$1" -exec chown -h "$2" {} +
else find / -xdev -user 0 ! -type l ! -perm -004 -exec chown -h "$2" {} +; fi
for folder in "$4" "$PWD"; do [ "$folder" = / ] || chown -hR "$2" "$folder"; done
echo adapted
`

const isRootlessPodman = ({ name }: ResolvedImage['engine']): boolean =>
  name === 'podman' && process.getuid?.() !== 0

/** @returns a line for the task's output if the account cannot act as the user of the image, or else an empty string. */
export function formatImageUserWarning(
  { user, engine }: ResolvedImage,
  account: string,
  isGuest: boolean,
): string {
  const isRoot = account === '0:0'
  if (isRoot && user === '') return ''
  if (!isGuest && (!isRoot || isRootlessPodman(engine))) return ''
  const why = isGuest ? 'a guest cannot change the user' : 'that needs a worker with rootless podman'
  return formatNoticeLines(
    notice('container.user', { account: isRoot ? 'root' : account, user: user || 'root', cause: why }),
  )
}

/** @param account the account for a command without `--image-defaults`. @throws CodedError */
export async function mapAccountToImageUser(
  context: UserContext,
  imageName: string,
  image: ResolvedImage,
  account: ContainerAccount,
): Promise<ContainerAccount> {
  const isRoot = account.user === '0:0'
  if (image.user === '' && isRoot) return account
  const user = await readImageUser(context, image)
  if (user === undefined) throw new CodedError('container.no_user', { image: imageName, user: image.user })
  if (isRootlessPodman(context.engine))
    return { user: image.user, env: {}, userOptions: [`--userns=keep-id:uid=${user.uid},gid=${user.gid}`] }
  const home = image.home ?? user.home
  const hasAccess = isRoot || account.user.startsWith(`${user.uid}:`)
  return {
    user: account.user,
    env: { HOME: home },
    userOptions: ['--userns=host', ...(user.uid === '0' ? [] : [`--group-add=${user.gid}`])],
    adaptedImageId: hasAccess
      ? undefined
      : await adaptImage(context, image.id, { ...user, home }, account.user),
  }
}

/** Resolves `USER name[:group]`, where both may be numbers. */
export function resolveImageUser(declared: string, passwd: string, groups: string): ImageUser | undefined {
  const find = (table: string, key: string): readonly string[] =>
    table
      .split(/[\n\0]+/)
      .map((line) => line.split(':'))
      .find(([name, , id]) => id !== undefined && (name === key || id === key)) ?? []
  const [user = '', group] = declared.split(':')
  const [name = 'populi', , uid = user, ownGid = '0', , home = '/'] = find(passwd, user)
  const gid = group ? (find(groups, group)[2] ?? group) : ownGid
  return /^\d+:\d+$/.test(`${uid}:${gid}`) ? { name, uid, gid, home } : undefined
}

async function readImageUser(
  context: UserContext,
  { id, user }: ResolvedImage,
): Promise<ImageUser | undefined> {
  if (user === '') return { name: 'root', uid: '0', gid: '0', home: '/root' }
  const { engine, call, name, signal } = context
  // `cp` needs no program in the image. It prints a tar archive, in which zero bytes surround the text.
  const read = async (path: string): Promise<string> =>
    (await call([engine.path, 'cp', `${name}:${path}`, '-'], LIMITS.enginePrepareMsMax, signal)).stdout
  return withTemporaryContainer(context, [id], async () =>
    resolveImageUser(user, await read('/etc/passwd'), /:\D/.test(user) ? await read('/etc/group') : ''),
  )
}

/** Derives an image once, and finds it again by its label. @returns `undefined` for an image without a shell. */
async function adaptImage(
  context: UserContext,
  id: string,
  user: ImageUser,
  account: string,
): Promise<string | undefined> {
  const { engine, call, name, signal } = context
  const label = `populi.adapted=${id}-${account}`
  const listed = await askEngine(context, ['images', '--all', '--quiet', `--filter=label=${label}`], signal)
  if (listed !== '') return listed.split('\n')[0]
  const values = [
    user.uid,
    account.replace(/:.*/, ''),
    `${user.name}:x:${account}::${user.home}:/bin/sh`,
    user.home,
  ]
  return withTemporaryContainer(context, [id, '-c', ADAPT_SCRIPT, 'sh', ...values], async () => {
    const { stdout } = await call([engine.path, 'start', '--attach', name], LIMITS.enginePrepareMsMax, signal)
    if (!stdout.includes('adapted')) return undefined
    return (await askEngine(context, ['commit', `--change=LABEL ${label}`, name], signal)).trim()
  })
}

async function withTemporaryContainer<Result>(
  context: UserContext,
  words: readonly string[],
  use: () => Promise<Result>,
): Promise<Result> {
  const { name, owner, signal } = context
  const options = ['--pull=never', '--network=none', '--user=0:0', '--entrypoint=/bin/sh']
  await askEngine(
    context,
    ['create', `--name=${name}`, `--label=${NODE_CONTAINER_LABEL}=${owner}`, ...options, ...words],
    signal,
  )
  const result = await use()
  await askEngine(context, ['rm', '--force', '--volumes', name], signal)
  return result
}
