# Runs the same checks as `.ci/run` on your own computer.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

env:
  # The published sizes are those of this version. `release.yml` names the same one.
  RUST: 1.100.1

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          # The check of compatibility builds nodes from the commits of the releases.
          fetch-depth: 0
      # `.ci/setup` installs Lean, actionlint, mdBook and Renode with it.
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: rustup default "$RUST"
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: target/ci
