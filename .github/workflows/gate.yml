name: Gate
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/check
        timeout-minutes: 85
      - if: failure()
        uses: ./.github/actions/logs
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    env:
      RUSTUP_TOOLCHAIN: 1.100.1
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo build --locked
      - name: A record survives the isolation of the controller
        shell: python
        env:
          OTTLA: target/debug/ottla
          PYTHONPATH: broker/testing/python
        run: |
          import subprocess
          import ottla

          with ottla.Cluster(nodes=3) as cluster:
              def run(verb, records=""):
                  command = [ottla.find_program(), verb, "greetings", "-b", cluster.bootstrap]
                  return subprocess.check_output(command, input=records, text=True)

              run("produce", "hello\n")
              cluster.fault("isolate controller")
              cluster.fault("heal")
              assert run("consume") == "hello\n"
