export const GPU_USAGE = `gpu: runs PyTorch and other programs as tasks on this machine's NVIDIA card, and compares them with the same commands by hand

  --only C       only checks whose name contains C; can be repeated
  --gpu N        index of the card (0)
  --minutes N    the checks that have not ended by then fail (8)
  --report FILE  where to write the report (populi-gpu-report.json)
  --pack FILE    writes the drill as a .tar.xz instead, for a machine without a clone or a network
`

export const USAGE = `npm run drill -- gpu|tasks|files|power|results|absence|crowd|facade|overlay|rebirth|trip [options]

  Tests real nodes with real faults (docs/internals/drills.md).

${GPU_USAGE}
tasks: causes each fault at each step of a task's life. The default is 12 steps × 9 faults, which take a few minutes

  --all         all steps with all faults
  --step S      only steps whose name contains S, with all faults; can be repeated
  --fault F     only faults whose name contains F, at all steps; can be repeated
  --engine E    runs the task in a container of podman or docker, with one mesh at a time; adds faults of the engine; needs root
  --repeat N    runs of each combination (1)
  --lanes N     number of meshes that run in parallel (3)
  --ttl-ms N    TTL of the leases (3000); use a longer one on a busy machine
  --keep        keeps the logs of the nodes even if nothing failed
  --json        prints the result as one line of JSON; all other output goes to standard error

files: causes each fault at each step of a folder that goes along with a task. Has the options above except --engine, and

  --seed N      seed for the files, and for the one at which a transfer is interrupted (random)

power: cuts the power of a laptop, its keeper and a worker while they write to real ext4 disks; needs root

  --cuts N      number of cuts (16, which has every scene)
  --seed N      seed of the first cut; each further cut takes the next number (random)
  --scene S     only upload, checkpoint, end, download, array, run, copy-out, copy-in, backup, setting, secret or dataset
  --fixed       first plays six fixed cuts; without --cuts, only these
  --without-sync TEXT   skips the syncs of all paths that contain TEXT, such as nas/system/populi/files; the drill should then fail
  --json        as above

results: fills and locks small disks, and kills processes and nodes, while tasks with files run through a keeper; needs root

  --faults N    plays whole rounds until so many faults have struck (50); 1 plays one round
  --seed N      seed of the first round; each further round takes the next number (random)
  --json        as above

absence: a laptop is away and works offline, while schedules run every ten seconds and the leader is killed

  --minutes N   length of the absence (2)

crowd: many nodes start one after another on two cores, and then run a sweep that keeps both cores busy

  --nodes N     number of nodes (25)
  --tasks N     members of the sweep (100)
  --minutes N   the drill fails when it takes longer (10)
  --program P   dist/cli/main.js of another build; without it, this one is built
  --keep        as above

facade: old clients send requests to three nodes, while the leader is killed every five seconds

  --minutes N   length of the drill (1)
  --seed N      seed for the behaviour of the clients (random)
  --json        as above

rebirth: the founder of a mesh leaves, loses its disk, and joins again without a key press

overlay: the WireGuard network between a household and a rented machine comes late, changes its address, loses long packets, or works in one direction only

  --measure N   measures instead the speed of output, and in N rounds what the rented machine costs the others

trip: a laptop and a desktop go through the tutorial, reboots, Tailscale and a café, and a container joins through a proxy

  --tailscale   with the real tailscaled of bootstrap/testbeds/tailscale/install.sh, instead of plain interfaces
`
