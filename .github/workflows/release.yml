# For a tag such as v1.2.3, builds and tests the packages, and attaches them to a draft release.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    container:
      image: debian:12
      # The tests create namespaces, and run the image.
      options: --privileged
    steps:
      - name: Install Git, without which the checkout is not a clone
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Check that the tag matches the version
        run: grep -F "project(lakestream VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - run: packaging/release.sh
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.runner }}
          path: build/dist
          if-no-files-found: error

  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          merge-multiple: true
      - run: sha256sum --check SHA256SUMS-*
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Lakestream ${GITHUB_REF_NAME#v}" --notes "" ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
