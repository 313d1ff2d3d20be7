name: Checks

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      stages:
        description: Stages of .ci/run, separated by spaces
        default: all
  workflow_call:
    inputs:
      stages:
        type: string
        required: true

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Most development dependencies are bundled into the program, so none is left out.
      - run: npm audit --package-lock-only --audit-level=moderate

  stages:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # The stages need Debian 12 and root, for namespaces and container engines.
    container:
      image: node:26-bookworm
      # An engine cannot keep its images on the overlay file system of the container, so /tmp is a volume.
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests take the released versions from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - name: .ci/run
        shell: bash
        env:
          STAGES: ${{ inputs.stages || (github.event_name == 'schedule' && 'all') || 'default' }}
        run: |
          chmod 1777 /tmp
          # Ubuntu's kernel keeps plain users from making the user namespaces that rootless containers and sandboxes need.
          echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          git config --global --add safe.directory '*'
          read -ra stages <<<"$STAGES"
          .ci/run "${stages[@]}"
