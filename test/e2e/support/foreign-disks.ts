/** Real file systems of external disks and shares, through FUSE. sshfs talks to an SFTP server over a pipe. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'

const MOUNTS = {
  exfat:
    'mount.exfat-fuse "$(losetup --find --show "$0.img")" "$0"; losetup -j "$0.img" -nO NAME | xargs losetup -d',
  ntfs: 'ntfs-3g -o windows_names "$0.img" "$0"',
  sshfs: 'sshfs -o ssh_command="$0.sftp" "nas:$0.real" "$0"',
  mergerfs: 'mergerfs -o use_ino,inodecalc=path-hash "$0.real" "$0"',
}
const FORMATS = { exfat: 'mkfs.exfat', ntfs: 'mkntfs -Ffq', sshfs: ':', mergerfs: ':' }

export type DiskKind = keyof typeof MOUNTS

export const canMountForeignDisks = (): boolean => process.getuid?.() === 0 && existsSync('/dev/fuse')

export class ForeignDisk {
  readonly path: string
  private readonly kind: DiskKind
  private isMounted = false

  constructor(kind: DiskKind, path: string) {
    this.kind = kind
    this.path = path
    for (const folder of [path, `${path}.real`]) mkdirSync(folder, { recursive: true })
    writeFileSync(`${path}.sftp`, '#!/bin/sh\nexec /usr/lib/openssh/sftp-server\n', { mode: 0o755 })
    this.run(`truncate -s 2G "$0.img"; ${FORMATS[kind]} "$0.img"`)
    this.mount()
  }

  mount(): void {
    this.run(MOUNTS[this.kind])
    this.isMounted = true
  }

  /** Waits until nothing uses the disk, and until its driver has written everything. */
  unmount(): void {
    if (!this.isMounted) return
    this.run(
      'until umount "$0"; do sleep 0.1; done; while [ -n "$(losetup -j "$0.img")" ]; do sleep 0.1; done',
    )
    this.isMounted = false
  }

  private run(script: string): void {
    execFileSync('sh', ['-ec', script, this.path], { stdio: 'ignore', timeout: 120_000 })
  }
}
