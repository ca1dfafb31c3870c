# Not run: only actionlint has checked this workflow.
name: Vulnerabilities
on:
  schedule:
    - cron: "43 4 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  govulncheck:
    uses: ./.github/workflows/checks.yml
    with:
      name: vulncheck
      command: make vulncheck
