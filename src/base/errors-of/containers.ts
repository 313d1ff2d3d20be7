import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about containers. */
export const CONTAINER_ERRORS = {
  'container.no_engine': entry(
    'the worker has neither podman nor Docker',
    503,
    126,
    'install one there, such as with `sudo apt install podman`',
  ),
  'container.legacy_worker': entry(
    '{node} is a worker of the legacy server, which cannot run containers',
    409,
    4,
    'name another machine with `--on`; `populi nodes` lists them',
  ),
  'container.engine_failed': entry(
    '{engine} does not work on the worker: {said}',
    503,
    126,
    'type `{engine} info` there, as the account of the node',
  ),
  'container.no_image': entry(
    'the image {image} does not exist, or needs a login: {said}',
    404,
    126,
    'check its name and tag; for a private image, type `{engine} login {registry}` on the worker; to send one that you have built, type `{engine} save {image} | populi run --no-project --on {node} -- {engine} load`',
  ),
  'container.pull_failed': entry(
    '{engine} could not fetch {image}: {said}',
    502,
    126,
    'type `{engine} pull {image}` on the worker to see more',
  ),
  'container.no_cdi_name': entry(
    'podman does not know the GPU {gpu}, because no CDI file names it',
    503,
    126,
    "install NVIDIA's container toolkit on the worker, and type `sudo nvidia-ctk cdi generate --output=/etc/cdi/nvidia.yaml` there",
  ),
  'container.cdi_too_new': entry(
    'podman before 5.1 cannot read {path}, which describes the GPUs',
    503,
    126,
    'type `sudo nvidia-ctk cdi generate --feature-flag no-additional-gids-for-device-nodes --output=/etc/cdi/nvidia.yaml` on the worker, and again after each update of the driver',
  ),
  'container.docker_confined': entry(
    "the node's data folder is hidden from Docker, as happens when Docker is installed as a snap",
    503,
    126,
    'type `sudo apt install podman` on the worker, or replace the snap with the package docker.io',
  ),
  'container.needs_image': entry(
    '{option} applies only to a container',
    400,
    2,
    'name an image with `--image`',
  ),
  'container.no_command': entry(
    'the image {image} has neither an entry point nor a default command',
    400,
    127,
    'put a command after `--`',
  ),
  'container.no_path': entry(
    'the named path {path} does not exist on the worker',
    404,
    126,
    'create or mount it there, or correct `[paths]` in its populi.toml',
  ),
  'container.no_user': entry(
    'the image {image} names the user {user}, but does not define it',
    400,
    126,
    'give a command, and leave out `--image-defaults`',
  ),
  'container.no_gpu_driver': entry(
    "the worker lacks NVIDIA's container toolkit, without which Docker cannot give GPUs to a container",
    503,
    126,
    'install the package nvidia-container-toolkit on the worker, and type `sudo systemctl restart docker` there',
  ),
  'container.no_limits': entry(
    '{engine} cannot enforce the limits of the task on the worker: {said}',
    501,
    126,
    'submit it without `--max-memory` and `--max-cores`, or use `populi service install` on a worker with version 2 of control groups',
  ),
  'container.not_started': entry(
    '{engine} could not start a container of {image}: {said}',
    500,
    126,
    'type `{engine} run --rm --init --network=host {image} true` on the worker to check the engine',
  ),
  'container.no_copy': entry(
    'task {taskId} runs in a container, of which `populi cp` reaches only an uploaded folder',
    409,
    4,
    '`populi exec {taskId} -- cat PATH > FILE` fetches a file from the container, and `populi cp {node}:PATH .` one from the machine',
  ),
  'container.no_folder': entry(
    'the image {image} has no folder {path}',
    400,
    126,
    'give `--cwd` a folder of the image, or use `--files`',
  ),
  'container.no_program': entry(
    'the container of {image} has no program {program}, or lacks the interpreter in its first line',
    400,
    127,
    "name a program of the image, upload yours with `--files`, or pass the command to the image's entry point with `--image-defaults`",
  ),
  'container.no_shell': entry(
    'the image {image} has no /bin/sh, which `setup`, secrets and variables of several lines need',
    400,
    127,
    'use an image with a shell, or submit the task without them',
  ),
  'container.not_executable': entry(
    'the program {program} is not executable in the container',
    400,
    126,
    'type `chmod +x {program}`, or put its interpreter before it',
  ),
} as const satisfies Record<string, ErrorEntry>
