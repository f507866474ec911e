# Each change is tested with a rolling upgrade from the oldest and the newest release. This adds those in between.
name: upgrades

on:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all-releases:
    # The released commits build only on Debian 12.
    runs-on: ubuntu-24.04
    container: debian:bookworm
    timeout-minutes: 60
    steps:
      # Before the checkout: without git it would be a copy that has no history.
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Rolling upgrade from each supported release
        run: make upgrade ARGS='--rate 150 --records 1000 --max-stall 10s'
