# What .ci/run checks before a change lands, on hosted machines.
name: ci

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
  all:
    # The Go binding fits RocksDB 7.8 only, which is Debian 12's. The runner's own Ubuntu has another one.
    runs-on: ubuntu-24.04
    container: debian:bookworm
    timeout-minutes: 90
    defaults:
      run:
        shell: bash
    steps:
      # Before the checkout: without git it would be a copy that .ci/run cannot ask what has changed.
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the rolling upgrade builds a released commit
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - name: All checks
        run: .ci/run

  containers:
    # A container has no Docker engine, so .ci/run leaves the images out there. None of this needs RocksDB on the runner.
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - name: Container images
        run: make images
      - name: Cluster in containers
        run: |
          CGO_ENABLED=0 go build -o bin/ ./bench
          COMPOSE='docker compose' .ci/compose
