name: Check
description: Installs the toolchains, and runs .ci/run as root, which its namespaces and loop devices need
inputs:
  arguments:
    description: The arguments of .ci/run
    default: ""
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      with:
        python-version: "3.15"
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
    - uses: actions/setup-node@v6
      with:
        node-version: "26"
    # The deep run needs micromamba itself too.
    - id: gcc
      uses: mamba-org/setup-micromamba@v3
      with:
        environment-name: gcc
        create-args: gcc=16 gxx=16
        init-shell: none
    - shell: bash
      env:
        GCC: ${{ steps.gcc.outputs.environment-path }}
        MAVEN: 3.10.3
      run: |
        curl -fsSL "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$MAVEN/apache-maven-$MAVEN-bin.tar.gz" |
          tar -xz -C "$RUNNER_TEMP"
        mkdir "$RUNNER_TEMP/cc"
        # In its own sysroot, this GCC would not find the libraries that pkg-config reports, such as zlib.
        for name in cc c++; do
          printf '#!/bin/sh\nexec "%s" --sysroot=/ "$@"\n' "$GCC/bin/x86_64-conda-linux-gnu-$name" >"$RUNNER_TEMP/cc/$name"
          chmod +x "$RUNNER_TEMP/cc/$name"
        done
        printf '%s\n' "$RUNNER_TEMP/cc" "$RUNNER_TEMP/apache-maven-$MAVEN/bin" >>"$GITHUB_PATH"
    - name: Prepare the hosted runner
      if: runner.environment == 'github-hosted'
      shell: bash
      run: |
        # Only 14 GB are sure to be free, which is too little for the builds.
        sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /usr/share/swift /opt/hostedtoolcache/CodeQL
        # Docker's policy would drop the packets between the test hosts on a bridge.
        sudo iptables --policy FORWARD ACCEPT
    - shell: bash
      env:
        ARGUMENTS: ${{ inputs.arguments }}
      run: |
        git config --global --add safe.directory '*'
        read -ra arguments <<<"$ARGUMENTS"
        sudo env "PATH=$PATH:/usr/sbin" "HOME=$HOME" "JAVA_HOME=$JAVA_HOME" .ci/run "${arguments[@]}"
