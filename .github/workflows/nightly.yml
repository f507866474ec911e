# Runs both tiers of .ci/run, and the long runs of which those have only a sample.
name: nightly

on:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/checks.yml
    with:
      all: true

  long-runs:
    strategy:
      fail-fast: false
      matrix:
        command:
          - make upgrade ARGS='--under throttled --rate 50 --records 500 --max-stall 10s'
          - make slowness ARGS='--max-stall 10s'
          - make sim-search
    # The release builds only on Debian 12.
    runs-on: ubuntu-24.04
    container: debian:bookworm
    timeout-minutes: 60
    steps:
      # Before the checkout: without git it would be a copy that has no history.
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - run: ${{ matrix.command }}
