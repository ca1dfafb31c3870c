# Runs one command as root in Debian 12, whose packages the scripts install.
name: Checks
on:
  workflow_call:
    inputs:
      name:
        description: Names the job's cache and uploads.
        type: string
        required: true
      cache:
        description: Keep tools, modules, compiled packages and test results for the next run.
        type: boolean
        default: false
      artifact:
        description: A directory to upload if the command succeeds.
        type: string
        default: ""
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
      image: golang:1.27-bookworm
      options: --privileged --init # network namespaces, mounts and loop devices
    defaults:
      run:
        shell: bash
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 xz-utils zstd
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # make apidiff compares with the last release's commit
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - if: inputs.cache
        uses: actions/cache@v4
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/staticcheck
            ~/.cache/loggia
          key: ${{ inputs.name }}.${{ hashFiles('go.sum', 'Makefile') }}.${{ github.sha }}
          restore-keys: ${{ inputs.name }}.${{ hashFiles('go.sum', 'Makefile') }}.
      - if: inputs.cache
        name: Derive file times from content, since Go's test cache compares times
        run: |
          git ls-files -sz | while read -rd '' _ hash _ file; do touch -hd "@$((16#${hash:0:7}))" "$file"; done
          git ls-tree -rdz --name-only HEAD | xargs -0 touch -d @0
      - run: bash -ec "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ inputs.name }}-${{ github.run_attempt }}
          path: bin/logs
          if-no-files-found: ignore
      - if: inputs.artifact != ''
        uses: actions/upload-artifact@v4
        with:
          name: ${{ inputs.name }}
          path: ${{ inputs.artifact }}
          if-no-files-found: error
          overwrite: true
