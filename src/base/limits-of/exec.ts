import { KiB, MiB } from '../units.ts'

/** The part of the limits about commands, functions and GPUs of one machine. */
export const EXEC_LIMITS = {
  // exec
  /** Commands that run at a time on one node: far more than one machine can use. Above the limit, new ones are refused with `limit.exceeded`. */
  executionsMax: 256,
  /** Unacknowledged output of one command that the guardian may have sent. It is enough for a local pipe, and bounds what a stalled reader costs in memory. At the limit, the command blocks when it writes. */
  execWindowBytesMax: MiB,
  /** Output of one command that the guardian holds in memory while no node runs. At the limit, the command blocks when it writes. */
  execHeldBytesMax: 32 * MiB,
  /** Changes between stdout and stderr in output that is not stored yet. Beyond the limit, a crash of the node loses the oldest of that output. */
  execOutputSpansMax: 4096,
  /** Output that the guardian gathers for one message while earlier output is on its way: half of the window. At the limit, it is sent. */
  execPieceBytesMax: 512 * KiB,
  /** A frame between node and guardian. Linux accepts 2 MiB of arguments and environment, and their encoding needs the rest. A larger command is refused. */
  execFrameBytesMax: 4 * MiB,
  /** The file descriptors of a command that are read before it gets a signal, which takes about 0.1 seconds. With more, a handler's exit proves no checkpoint complete. */
  execDescriptorsScannedMax: 16_384,
  /** The files that a command may be writing when it gets a signal. Their paths fit into a frame. With more, a handler's exit proves no checkpoint complete. */
  execWrittenFilesMax: 256,
  /** Unsent bytes for the guardian. Above the limit, the guardian is considered lost, because it has read nothing for a long time. */
  execCommandQueueBytesMax: 16 * MiB,
  /** Attempts to kill the processes of a command, 50 ms apart after the first. They give a driver 5 seconds to release a dying process. After them, the command counts as not terminated. */
  execKillRoundsMax: 105,
  /** Checks of a silent pipe that is still open although all known writers are dead, 50 ms apart. After half a second the pipe is closed, because a foreign process holds it. */
  execIdlePollsMax: 10,
  /** Time for delivering the remaining output of a command that was killed. After it the rest is dropped, because the person who ended the command is waiting. */
  execDrainMsMax: 2000,
  /**
   * Time for a command's leftover processes to exit by themselves: enough for a `tee` to write its last lines, and short for a waiting
   * user. After it, they are ended.
   */
  execLeftMsMax: 500,
  /** A process counts as a command's last act, and is waited for, if the command exits within this time of starting it. That is enough for an `echo`, and too short to use a server. */
  execLastActMsMax: 500,
  /** Time that a command has to end by itself after Ctrl-C in `populi run` has sent it SIGINT, unless its `--grace` is longer: enough to save a checkpoint of a few GiB. After it, the command gets TERM, the grace period and KILL. */
  execInterruptMsMax: 30_000,
  /** The longest `--grace`. A shutdown, and an owner who wants the GPU back, may have to wait this long. */
  taskGraceMsMax: 600_000,
  /** The default of `--grace` for a task with `--checkpoint`: as long as after Ctrl-C. */
  checkpointGraceMs: 30_000,
  /** Leftover processes of a command that are reported, not counting their children. Above the limit, only the first ones found are listed. */
  leftProcessesMax: 16,
  /** The command line of a leftover process. The rest is cut off. */
  leftCommandCharsMax: 200,
  /** The lowest `--max-memory`, in MiB. With less, hardly any program can be loaded. A lower value is refused. */
  commandMemoryMibMin: 4,
  /** The highest `--max-memory`, in MiB: more than any machine has. A higher value is refused. */
  commandMemoryMibMax: 1_000_000_000,
  /** The lowest `--max-cores`. The kernel grants at least 1 ms in each period of 100 ms. A lower value is refused. */
  commandCoresMin: 0.01,
  /** The highest `--max-cores` and `--cpus`: more than any machine has. A higher value is refused. */
  commandCoresMax: 10_000,
  /** Time that `pmset` or `vm_stat` has to answer on macOS. After it, the program is ended, and its earlier output counts. */
  macosProgramMsMax: 2000,
  /** Age at which the cached output of `pmset` or `vm_stat` is refreshed. Each refresh starts a process. */
  macosOutputAgeMsMax: 10_000,
  /**
   * Time for the login shell to report its `PATH`. Profiles with conda or nvm take a second or two. A slower shell is ended, and commands
   * keep the previous `PATH`.
   */
  loginShellMsMax: 5000,
  /** Commands whose program is already found wait for the login shell's `PATH` until this long after the shell started. Then they use the previous `PATH`. */
  loginShellWaitMsMax: 2000,
  /** Time for the programs of a login profile to release their locks after SIGHUP. */
  loginShellGraceMs: 2000,
  /** Output of the login shell. A profile that prints more is assumed to loop forever, and is ended. */
  loginShellOutputBytesMax: 4 * MiB,
  /** Time for systemd to say whether it has delegated a control group, which can be long while a machine boots. After it, the node starts and takes no commands with limits. */
  delegationAnswerMsMax: 30_000,
  /** Time that systemd gives a stopping node: the longest `--grace`, and a minute to report the results. After it, the node is killed. */
  serviceStopMsMax: 660_000,
  /** Functions that one node offers. With names of maximum length they take 1.6 KiB of the node record, which may have 6 KiB. Above the limit, new ones are refused with `limit.exceeded`. */
  functionsMax: 32,
  /** Name of a function: two or three words. A longer one is refused with `input.invalid`. */
  functionNameCharsMax: 48,
  /** Processes that run functions on one node, of about 45 MiB each. Above the limit, calls wait until one is free. */
  functionHostsMax: 16,
  /** A process for functions ends when it has had no call for this long. It costs memory, and starting a new one takes 100 ms. */
  functionHostIdleMs: 60_000,
  /** Log lines of a function that have not been read yet. Above the limit, lines are left out, and the next line tells how many. */
  functionLogBytesMax: 256 * KiB,
  /** Processes that are listed when a command ends, so that the GPU driver can be asked about them. Above the limit, only the first ones found are listed. */
  execProcessesToldMax: 1024,
  /** Output of one attempt that may be sent but not acknowledged, and is kept in case it must be sent again. If a disk takes 10 ms for a sync, this allows 100 MiB/s. 64 attempts hold 64 MiB. */
  outputWindowBytesMin: MiB,
  /**
   * The largest output window, used at high latency or throughput while the submitter keeps up with the link: twice the TCP send buffer
   * on Linux, because an acknowledgement also waits for the disk.
   */
  outputWindowBytesMax: 8 * MiB,
  /** Standard input of one task that was passed on and that the command has not read. It is kept in case it must be sent again. Workers drop input beyond it. At the limit, one more piece is gathered, and then the sender waits. */
  inputWindowBytesMax: MiB,
  /** One message with standard input: two of them and a full pipe fit into the window. A larger piece is divided. */
  inputPieceBytesMax: 448 * KiB,
  /** The first bytes of standard input, which the CLI consumes only after the command has read them. Beyond the limit, input is consumed at once. */
  inputPeekBytesMax: 16 * KiB,
  /** Columns or rows of a terminal. The kernel has 16 bits for each. A larger window is refused. */
  terminalSideMax: 65_535,
  /** How long an open shell may run without anyone reattaching to it. After a week it is ended, because it was most likely forgotten. */
  terminalUnseenMsMax: 7 * 24 * 3_600_000,
  /** Tasks that one worker runs at a time. Above the limit, offers are refused with `worker_full`. */
  workerTasksMax: 64,
  /** The part of `workerTasksMax` that tasks of `populi submit` leave free for `populi run`, shells and schedules. */
  foregroundSlots: 4,
  /** What the commands of `populi run`, shells and schedules may take beyond `commandsKeptBytesMax`: two of maximum size. */
  foregroundCommandsBytes: 2 * MiB,
  /** Unfinished tasks of `populi submit` that one node keeps: two loops of a thousand. Those of `populi run` are counted apart, and runs of schedules not at all. Above the limit, new ones are refused with `task.too_many`. */
  submitterTasksMax: 2048,
  /** Attempts to run one task, on the submitter included. After so many, the task itself probably brings its nodes down, so it fails with the reason of the last attempt. */
  taskAttemptsMax: 10,
  /** Attempts that the mesh ended for the same reason, such as a lease that could not be kept. After them the task fails with that reason. */
  taskSameStopsMax: 3,
  /** Attempts that a full or unwritable disk keeps from starting, before they count as stops. Each has tried for ten seconds, so a task waits ten minutes. */
  taskDiskErrorsMax: 60,
  /** How long to retry a disk that fails. Then the task gives up its GPUs, and the submitter hears of it. */
  attemptDiskErrorMsMax: 10_000,
  /** The notice in the output of a task that tells why it starts again: one sentence. A longer notice is cut. */
  noticeCharsMax: 300,
  /** Changes in the history of one task: ten attempts with all their states and waits. Above the limit, the first and the newest changes are kept. */
  taskHistoryMax: 100,
  /** Ended tasks that a node keeps with their output: a loop of a thousand, and the other work of that day. Above the limit, the oldest move to the history. */
  endedTasksKeptMax: 1250,
  /** Array members and ranks among these. The array keeps the output of older ones. */
  endedMembersKeptMax: 500,
  /**
   * Results that a worker keeps until their submitter fetches them: all tasks of four offline submitters. Above the limit, the oldest
   * result is deleted, which is recorded as an event.
   */
  endedOffersKeptMax: 1000,
  /** How long a worker keeps the lease of a detached task that has ended, so that no other node runs the task again before its submitter has the result. One hour is longer than the usual interruptions of a connection. The lease is renewed once in each third of its TTL. */
  resultLeaseKeptMs: 3_600_000,
  /** How long a worker remembers a finished attempt, so that a late copy of its offer starts nothing. No queue holds a message for longer. The longest lease is shorter too, and also prevents a second start. */
  finishedOfferKeptMs: 24 * 3_600_000,
  /** Finished attempts that a worker remembers, with 150 bytes each. Above the limit, the oldest is forgotten. Its first lease has ended by then, because no worker finishes 2000 tasks in a second. */
  finishedOffersKeptMax: 20_000,

  // gpu
  /** GPUs of one machine. The largest servers have 16. Above the limit, only the first ones that the driver lists are used. */
  gpuDevicesMax: 16,
  /** Processes on one GPU. The driver itself serves 48 clients with MPS, and a few hundred without. Above the limit, the GPU counts as unreadable. */
  gpuProcessesMax: 1024,
  /** A name, a version, or the reason why there is none. A longer text is cut. */
  gpuTextCharsMax: 512,
  /** Errors of one GPU that are kept and shown. Above the limit, the oldest is forgotten. */
  gpuEvidenceMax: 8,
  /** GPUs whose errors are remembered, including GPUs that were removed from the machine. Above the limit, the GPU whose last error is oldest is forgotten. */
  gpuDevicesKeptMax: 64,
  /** Critical GPU errors that are read in one poll of the driver. The next poll reads the others. */
  gpuXidsMax: 64,
  /** Name of a GPU, or of the program that uses it, in the node record. With 16 GPUs these names take 4 KiB at most. A longer name is cut. */
  gpuNameCharsMax: 48,
  /** Time for one answer of the GPU driver, which needs seconds per GPU to start when nothing keeps the GPUs awake. After it, the driver counts as silent, and the process that asked it is killed. */
  gpuAnswerMsMax: 10_000,
  /** Time that the driver gets to release a GPU after its task has ended: as long as a dying process gets (`execKillRoundsMax`), or less if the lease ends earlier. After it, the GPU gets no new tasks. */
  gpuReleaseMsMax: 5_000,
  /** Time for which an AMD GPU that the kernel no longer lists is shown as lost, which is enough for a reset. After it, the GPU leaves the list and stays a problem. */
  gpuLostMsMax: 600_000,
  /** Files in one capture of `populi gpus --capture`. A desktop needs about 300. Further files are left out, and the capture says so. */
  gpuCaptureFilesMax: 10_000,
} as const
