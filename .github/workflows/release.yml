# Makes the files of a release with `.ci/release`. For a tag such as v0.2.0, it attaches them to the
# draft of a release, which you then publish.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  # The version with which `ci.yml` has checked the code.
  RUST: 1.100.1

defaults:
  run:
    shell: bash

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - run: |
          rustup default "$RUST"
          .ci/targets thumbv{6m,7m,8m.main}-none-eabi thumbv{7em,8m.main}-none-eabihf
          .ci/targets riscv32im{c,ac}-unknown-none-elf wasm32v1-none
          rustup target add x86_64-unknown-linux-musl
          cargo install --locked mdbook@0.5.2
      - run: .ci/release packages files
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: files

  program:
    strategy:
      matrix:
        system: [ubuntu-24.04, windows-2022, macos-15]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 45
    steps:
      # On Windows, git would change the ends of the lines in the script.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v7
      - run: rustup default "$RUST"
      - if: runner.os == 'Linux'
        run: rustup target add x86_64-unknown-linux-musl
      - run: .ci/release program files
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.system }}
          path: files

  draft:
    if: github.ref_type == 'tag'
    needs: [packages, program]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - name: Check that the tag names the version of the files
        run: ls "quoring-c-${GITHUB_REF_NAME#v}-cmake.zip"
      - run: sha256sum -- *.zip >SHA256SUMS
      - run: >-
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag
          --title "Quoring ${GITHUB_REF_NAME#v}" --notes "CHANGELOG.md says what is new."
          ./*.zip SHA256SUMS
