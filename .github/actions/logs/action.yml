name: Logs
description: Uploads the logs of the steps of .ci/run that have failed or were interrupted
runs:
  using: composite
  steps:
    # Only root can read them, and the upload does not run as root.
    - shell: bash
      run: if [ -d ~/.cache/ottla/logs ]; then sudo chown -R "$(id -u)" ~/.cache/ottla/logs; fi
    - uses: actions/upload-artifact@v7
      with:
        name: logs
        path: ~/.cache/ottla/logs
        # The path has a hidden directory.
        include-hidden-files: true
        overwrite: true
