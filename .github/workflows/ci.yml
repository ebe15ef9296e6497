# Runs .ci/run for every change.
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
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # .ci/toolchains installs Debian 12's packages.
      image: node:26-bookworm
      # The tests start containers, network namespaces and failing devices.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          # The tests of upgrades build earlier releases from the history.
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version: '1.27'
          cache-dependency-path: test/interop/go/go.sum
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      # .ci/toolchains installs SeaweedFS and Helm from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # The builds of actions/setup-python need a newer C library than Debian 12 has.
      - name: Install Python and Maven
        run: |
          micromamba create -y -p /opt/python --override-channels -c conda-forge "python=$(cat .python-version)"
          curl -fsSL https://archive.apache.org/dist/maven/maven-3/3.10.3/binaries/apache-maven-3.10.3-bin.tar.gz | tar -xz -C /opt
          printf '%s\n' /opt/python/bin /opt/apache-maven-3.10.3/bin >>"$GITHUB_PATH"
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
