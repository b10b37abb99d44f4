name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # .ci/run installs packages only as root, and expects the Redis and etcd of Debian 12.
    container:
      image: golang:1.27-bookworm
      options: --init --privileged # tests leave orphans to be reaped, and mount file systems
    steps:
      - uses: actions/checkout@v6
      - run: chown -R root . # Git refuses a repository that belongs to another user
      - run: .ci/run

  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make test
