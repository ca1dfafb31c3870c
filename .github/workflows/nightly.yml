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
        with:
          fetch-depth: 0 # --due looks at the last day's commits
      - id: list
        run: echo "names=$(.ci/nightly "$WHICH" | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"
        env:
          WHICH: ${{ github.event_name == 'schedule' && '--due' || '--list' }}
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
