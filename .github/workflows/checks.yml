# Runs one command as root in Debian 12, whose packages the scripts install.
name: Checks
on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: golang:1.26-bookworm
      options: --privileged --init # network namespaces, mounts and loop devices
    defaults:
      run:
        shell: bash
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 xz-utils
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # make apidiff compares with the last release's commit
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v5
        with:
          node-version: 20
          package-manager-cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: $COMMAND
        env:
          COMMAND: ${{ inputs.command }}
