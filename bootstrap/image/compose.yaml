# A node on a NAS, or on a rented machine with NVIDIA GPUs. Put an invite into the file `invite` beside this one, and type one of:
#
#   docker compose up -d nas
#   docker compose up -d gpu
name: populi

x-node: &node
  image: populi
  pull_policy: never
  init: true
  restart: unless-stopped
  # The node uses the LAN and the overlays of the host, and listens only on those that you allow.
  network_mode: host
  # Tasks get time to end.
  stop_grace_period: 90s
  secrets: [invite]
  volumes: ["data:/data"]

services:
  nas:
    <<: *node
    profiles: [nas]
    command: up --join /run/secrets/invite --node-id nas --no-service --lend

  gpu:
    <<: *node
    profiles: [gpu]
    command: up --join /run/secrets/invite --node-id gpu --no-service --lend
    # The data loaders of PyTorch need more than the default of 64 MB.
    shm_size: 8gb
    # With `driver: nvidia`, a `systemctl daemon-reload` takes the GPUs away again (nvidia-container-toolkit, issue 1227).
    deploy:
      resources:
        reservations:
          devices:
            - { driver: cdi, device_ids: [nvidia.com/gpu=all], capabilities: [gpu] }

secrets:
  invite:
    file: ./invite

volumes:
  data:
