# ./tests/run --gate, before a release and on request.
name: Gate

on:
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    # .ci/run installs its tools as root on Debian. The init process reaps the servers that tests kill.
    container:
      image: rust:1.100-bookworm
      options: --init --shm-size 1g
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade drill builds the previous release.
          fetch-depth: 0
      - name: Let Git read a checkout that another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run --gate
