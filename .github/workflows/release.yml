name: Release suite

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        part: [rounds, search, daemons, drills, peers, platform, crashes, package, soak]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # The scripts need root on Debian 12, and the drills make namespaces and mounts.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          # The last release is built from the history.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/release ${{ matrix.part }}
