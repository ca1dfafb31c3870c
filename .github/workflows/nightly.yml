name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  sections:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: echo "names=$(.ci/nightly --list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"
  nightly:
    needs: sections
    strategy:
      fail-fast: false
      matrix:
        section: ${{ fromJSON(needs.sections.outputs.names) }}
    uses: ./.github/workflows/checks.yml
    with:
      name: ${{ matrix.section }}
      command: .ci/nightly ${{ matrix.section }}
