name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
jobs:
  sections:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: echo "names=$(.ci/run --list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"
  gate:
    needs: sections
    strategy:
      fail-fast: false
      matrix:
        section: ${{ fromJSON(needs.sections.outputs.names) }}
    uses: ./.github/workflows/checks.yml
    with:
      name: ${{ matrix.section }}
      command: .ci/run ${{ matrix.section }}
      cache: true
