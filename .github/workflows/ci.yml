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
  checks:
    strategy:
      fail-fast: false
      matrix:
        # The part "containers" is the last job.
        part: [lint, unit, race, e2e, chaos, upgrade, simulator, fuzz, peers]
    # The last release, which the rolling upgrade needs, builds only on Debian 12.
    runs-on: ubuntu-24.04
    container: debian:bookworm
    timeout-minutes: 45
    env:
      # setup-go caches the directories that "go env" names at its step, and .ci/run uses these when root starts it.
      GOCACHE: /var/cache/tandem-ci/build
      GOMODCACHE: /var/cache/tandem-ci/modules
    defaults:
      run:
        shell: bash
    steps:
      # Before the checkout: without git it would be a copy that .ci/run cannot ask what has changed.
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the rolling upgrade builds a released commit
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: .ci/run ${{ matrix.part }}

  newest-go:
    # The other jobs use the oldest Go that go.mod allows.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          check-latest: true
      - name: Unit tests and smoke test
        run: make test-deps test FULL=1

  containers:
    # A container has no Docker engine, so .ci/run leaves these out there. Here the runner has Ubuntu's RocksDB, and
    # the images have Debian 13's.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    env:
      CHECK_SKIPS: 1
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the released image is built from its commit
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Storage tests on the runner and in a container
        run: make storage-test images-storage-test
      - name: Cluster in containers
        run: make compose-test
      - name: Installation
        run: make install-test
