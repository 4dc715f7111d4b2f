name: Check
description: Runs .ci/run as root, which its namespaces and loop devices need
inputs:
  arguments:
    description: The arguments of .ci/run
    default: ""
runs:
  using: composite
  steps:
    - shell: bash
      env:
        ARGUMENTS: ${{ inputs.arguments }}
      run: |
        git config --global --add safe.directory '*'
        read -ra arguments <<<"$ARGUMENTS"
        sudo env "PATH=$PATH:/usr/sbin" "HOME=$HOME" .ci/run "${arguments[@]}"
