# A tag such as v0.4.0 builds the program for each system, and drafts a release with the archives.
# Started by hand, it only builds and tries them.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        include:
          # Built in Ubuntu 22.04, the program needs no glibc after 2.35. Its container stays when a runner retires.
          - { runner: ubuntu-latest, container: "buildpack-deps:jammy", target: x86_64-unknown-linux-gnu }
          - { runner: ubuntu-24.04-arm, container: "buildpack-deps:jammy", target: aarch64-unknown-linux-gnu }
          - { runner: macos-latest, target: aarch64-apple-darwin }
          - { runner: macos-15-intel, target: x86_64-apple-darwin }
          - { runner: windows-latest, target: x86_64-pc-windows-msvc }
    steps:
      # The scenarios are built into the program, and must be the same bytes everywhere.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@stable
      - run: cargo build --release --locked
      - run: .ci/archive target/release/netsplit ${{ matrix.target }} dist
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: dist

  draft:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v8
        with:
          path: dist
          merge-multiple: true
      - name: every system gives the same digests
        run: |
          for digests in dist/*.digests; do diff dist/x86_64-unknown-linux-gnu.digests "$digests"; done
          rm dist/*.digests
      - name: draft the release
        if: github.event_name == 'push'
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          version="${GITHUB_REF_NAME#v}"
          # Fails if the tag is not the version of the program.
          ls dist/netsplit-"$version"-*
          awk -v heading="## $version" '/^## / { inside = $0 == heading; next } inside' CHANGELOG.md > notes.md
          (cd dist && sha256sum netsplit-* > SHA256SUMS)
          gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --title "netsplit $version" --notes-file notes.md
