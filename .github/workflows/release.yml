# Builds the packages of a tag, and attaches them to a draft. A maintainer publishes it.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  gate:
    uses: ./.github/workflows/gate.yml
  linux:
    strategy:
      matrix:
        include:
          - {runner: ubuntu-24.04, sources: --sources}
          - {runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    # With the runner's own glibc, the programs would not start on Debian 12. The image also takes its libraries from here.
    container: rust:1.100.1-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates libgssapi-krb5-2 python3 tzdata
          # The clone belongs to the runner's user.
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: matrix.sources
        uses: azure/setup-helm@v5
        with:
          version: v4.2.0
      - run: python3 broker/ottla/release.py target/packages --tag "$GITHUB_REF_NAME" ${{ matrix.sources }}
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.runner }}
          path: target/packages
  macos:
    runs-on: macos-15
    timeout-minutes: 180
    env:
      RUSTUP_TOOLCHAIN: 1.100.1
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: python3 broker/ottla/release.py target/packages --tag "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: packages-macos
          path: target/packages
  draft:
    needs: [gate, linux, macos]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          cat ./*/SHA256SUMS >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." SHA256SUMS ./*/ottla*
