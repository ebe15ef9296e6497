# Builds the image, the Helm chart and the npm packages from a tag such as v0.4.0, and attaches them to a draft release.
# Nothing is pushed to a registry. .github/CONTRIBUTING.md describes the procedure.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - run: npm ci
      - name: Build the npm packages and the chart
        run: .ci/package "$GITHUB_REF_NAME" "$RUNNER_TEMP/release"
      - name: Build the image, and check that it runs
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f node/Dockerfile -t "warren:$version" .
          docker run --rm "warren:$version" version
          docker save -o "$RUNNER_TEMP/release/warren-image-$version.tar" "warren:$version"
          gzip "$RUNNER_TEMP/release/warren-image-$version.tar"
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: ${{ runner.temp }}/release
          if-no-files-found: error

  # A separate job, so that no dependency's code runs with permission to write.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - name: Create the draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum warren-* raft-ts-* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file notes.md warren-* raft-ts-* SHA256SUMS
