name: Checks

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
  workflow_dispatch:
    inputs:
      sections:
        description: Sections of .ci/run; empty for the default ones
        type: string

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The checks install Debian's packages, and create network namespaces as root.
    container:
      image: node:20-bookworm
      options: --init --privileged --sysctl net.ipv6.conf.all.disable_ipv6=0
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the checks
        env:
          SECTIONS: ${{ inputs.sections }}
        run: |
          chown -R root: . "$HOME"
          read -ra sections <<<"${SECTIONS:+packages build valkey redis $SECTIONS}"
          .ci/run "${sections[@]}"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: /tmp/kvasir-ci.*/*.log
