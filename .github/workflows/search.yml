name: Search

on:
  schedule:
    - cron: "17 3 * * 1" # every Monday
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        arguments: ["10s", "mutants:all"]
    # The setup is the same as for the Linux job in ci.yml, which explains it.
    container:
      image: golang:1.27-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the mutants are chosen by the changes since the last release
      - run: chown -R root .
      - run: .ci/search ${{ matrix.arguments }}
      - name: Show the inputs that fuzz tests have saved
        if: failure()
        run: git ls-files -z --others '*/testdata/fuzz/*' | xargs -0r tail -v -n +1
