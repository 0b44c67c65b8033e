# Every change: the checks, and every scenario on all of its seeds. Every night: a sweep of generated scenarios with new seeds,
# the slow checks, all real servers, a build without the lock file, and a check that the reports are up to date.
name: netsplit

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-latest
    container:
      image: buildpack-deps:bookworm # .ci/systems runs the servers of Debian 12
      options: --cap-add SYS_PTRACE --security-opt seccomp=unconfined
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: dtolnay/rust-toolchain@stable
        with:
          components: clippy, rustfmt
      - uses: Swatinem/rust-cache@v2
      - run: .ci/run ${{ github.event_name == 'schedule' && '--all' || '' }}

  licenses-and-advisories:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          arguments: --workspace --all-features

  scenarios:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@stable
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --release
      # The real servers are not on this machine: `checks` and `systems` install and run them. `program` has no scenario.
      - run: |
          mapfile -t folders < <(find scenarios scenarios/incidents -mindepth 1 -maxdepth 1 -type d \
            ! -name incidents ! -name system ! -name systems ! -name program | LC_ALL=C sort)
          target/release/netsplit run "${folders[@]}" --junit netsplit.xml --summary "$GITHUB_STEP_SUMMARY" --artifacts failures --report-dir reports/results
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: scenarios
          path: |
            netsplit.xml
            reports/results
            failures

  systems:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    container:
      image: buildpack-deps:bookworm
      options: --cap-add SYS_PTRACE --security-opt seccomp=unconfined
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
      - uses: dtolnay/rust-toolchain@stable
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --release
      - run: .ci/systems --all target/release/netsplit

  # A crate that depends on netsplit, and `cargo install` without `--locked`, get the newest release of each dependency.
  newest-dependencies:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@stable
      - run: rm Cargo.lock
      - run: cargo check --workspace --all-targets
      - run: cargo run --release

  reports:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@stable
      - uses: Swatinem/rust-cache@v2
      - run: reports/regenerate --check

  modes:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@stable
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --release
      - id: list
        shell: bash # with pipefail, so that an empty list fails here
        # `program` and `system` run programs of the user, and have nothing to sweep without one.
        run: |
          names=$(target/release/netsplit list | sed -n 's/^mode //p' | grep -vx 'program\|system' | jq -Rnc '[inputs]')
          echo "names=$names" >> "$GITHUB_OUTPUT"

  sweep:
    needs: modes
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        mode: ${{ fromJSON(needs.modes.outputs.names) }}
        shard: [1, 2]
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@stable
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --release
      - name: sweep
        run: |
          first=$((GITHUB_RUN_NUMBER * 10000000))
          target/release/netsplit sweep ${{ matrix.mode }} --minutes 60 --shard ${{ matrix.shard }}/2 \
            --seeds "$first..$((first + 10000000))" \
            --json ${{ matrix.mode }}-${{ matrix.shard }}.jsonl --artifacts failures
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: sweep-${{ matrix.mode }}-${{ matrix.shard }}
          path: |
            *.jsonl
            failures

  night:
    if: always() && github.event_name == 'schedule'
    needs: sweep
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@stable
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --release
      - uses: actions/download-artifact@v8
        with:
          path: night
      - run: target/release/netsplit merge night/*/*.jsonl --summary "$GITHUB_STEP_SUMMARY" --shrink smallest
      # `merge` names a shard that is missing or cut short, but it cannot know of a mode that has left no file at all.
      - if: needs.sweep.result != 'success'
        run: |
          echo "### A shard failed without a failing seed; see its log" >> "$GITHUB_STEP_SUMMARY"
          exit 2
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: smallest-failures
          path: smallest
          if-no-files-found: ignore
