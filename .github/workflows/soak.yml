# Searches for new bugs every night, with fresh seeds, and checks that the simulator catches every mutant.
name: Soak

on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: node:26-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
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
      - run: npm ci
      - run: .ci/toolchains
      - run: npm run soak -- --minutes 240
      - name: Keep the output, traces and reports of what failed
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: soak-failures
          path: /tmp/warren-soak-*
