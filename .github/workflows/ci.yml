# Runs both jobs of .ci/run, which together have all tests and lints.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  verify:
    strategy:
      fail-fast: false
      matrix:
        job: [quick, slow]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          # The test of upgrades builds the earlier release from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Install the Rust of Cargo.toml
        run: |
          rust=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
          rustup toolchain install "$rust" --profile minimal --component clippy,rustfmt
          rustup default "$rust"
      # With an earlier Go, the lints would leave out `go vet`.
      - uses: actions/setup-go@v5
        with:
          go-version-file: examples/go/go.mod
          cache: false
      - uses: actions/cache@v4
        with:
          path: ~/.cache/thalweg
          key: ci-${{ matrix.job }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'scripts/**') }}
          restore-keys: ci-${{ matrix.job }}-
      # In CI no test may be left out, and some need loop devices and network namespaces.
      - name: Run the job, as root
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run ${{ matrix.job }}
      - name: Let the runner's user save the cache
        run: sudo chown -R "$USER" ~/.cache/thalweg
