name: Checks

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      sections:
        type: string
  workflow_dispatch:
    inputs:
      sections:
        description: Sections of .ci/run, or long, or full; empty for the default ones
        type: string

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The checks install Debian's packages, and create network namespaces as root.
    container:
      image: gcc:16
      options: --init --privileged --sysctl net.ipv6.conf.all.disable_ipv6=0
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build the previous release.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install CMake
        run: |
          micromamba create -y -p /opt/cmake --override-channels -c conda-forge cmake=4.4
          ln -s /opt/cmake/bin/{cmake,ctest} /usr/local/bin
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - name: Run the checks
        env:
          SECTIONS: ${{ inputs.sections }}
        run: |
          chown -R root: . "$HOME"
          [[ $SECTIONS =~ ^(long|full)?$ ]] || SECTIONS="packages build valkey redis $SECTIONS"
          read -ra sections <<<"$SECTIONS"
          .ci/run "${sections[@]}"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: /tmp/kvasir-ci.*/*.log
