# Checks a tag, builds and attests its artifacts, and attaches them to a draft release.
# Not run: only actionlint has checked this workflow.
name: Release
on:
  push:
    tags: ["v[0-9]*"]
permissions:
  contents: read
jobs:
  gate:
    uses: ./.github/workflows/checks.yml
    with:
      name: gate
      command: .ci/run && make test-race RACE=all
  build:
    uses: ./.github/workflows/checks.yml
    with:
      name: dist
      command: make test-dist vulncheck && make dist VERSION="$GITHUB_REF_NAME"
      artifact: bin/dist
  publish:
    needs: [gate, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
      - run: sha256sum -c SHA256SUMS
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --prerelease="$PRERELEASE" --notes "See CHANGELOG.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
  # Set the repository's variable PUBLISH_MANUAL to true, and choose GitHub Actions as the source of its Pages.
  manual:
    if: vars.PUBLISH_MANUAL == 'true' && !contains(github.ref_name, '-')
    needs: [publish]
    runs-on: ubuntu-24.04
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
      - run: mkdir site && tar -xf loggia_*_linux_amd64.tar.gz -C site --strip-components 2 --wildcards 'loggia_*/html/*'
      - uses: actions/upload-pages-artifact@v4
        with:
          path: site
      - uses: actions/deploy-pages@v4
