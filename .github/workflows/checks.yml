# Runs .ci/run on hosted machines, for the other workflows.
name: checks

on:
  workflow_call:
    inputs:
      all:
        description: Whether to add the second tier
        type: boolean
        default: false

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  debian:
    # The last release, which the rolling upgrade needs, builds only on Debian 12.
    runs-on: ubuntu-24.04
    container: debian:bookworm
    timeout-minutes: 180
    env:
      # setup-go caches the directories that "go env" names at its step, and .ci/run uses these when root starts it.
      GOCACHE: /var/cache/tandem-ci/build
      GOMODCACHE: /var/cache/tandem-ci/modules
    steps:
      # Before the checkout: without git it would be a copy that .ci/run cannot ask what has changed.
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the rolling upgrade builds a released commit
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - run: .ci/run ${{ inputs.all && 'all' || '' }}

  docker:
    # A container has no Docker engine, so .ci/run leaves these parts out there. Here the runner has Ubuntu's RocksDB,
    # and the images have Debian 13's.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the released image is built from its commit
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - run: docker version # .ci/run would pass without it
      - run: .ci/run ${{ inputs.all && 'containers' || 'compose' }}

  ubuntu:
    # Ubuntu's RocksDB, and any Go that is newer than the toolchain in go.mod.
    if: inputs.all
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          check-latest: true
      - run: make test-deps test FULL=1
      - run: make storage-test CHECK_SKIPS=1
