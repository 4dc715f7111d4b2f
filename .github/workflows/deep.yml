name: Deep run
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  deep:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/check
        # A job that reaches its own limit is cancelled, and would upload no logs.
        timeout-minutes: 350
        with:
          arguments: --deep
      - if: failure()
        uses: ./.github/actions/logs
