# Makes a draft release from a tag. docs/internals/releasing.md explains how to publish it.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/checks.yaml
    with:
      sections: long

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install the toolchains
        run: |
          micromamba create -y -p /opt/tools --override-channels -c conda-forge cmake=4.4 zig=0.15 kubernetes-helm=4 \
            gxx_impl_linux-64=16 sysroot_linux-64=2.28 gxx_impl_linux-aarch64=15 sysroot_linux-aarch64=2.28
      - name: Build and try the release
        run: |
          chown -R root: . "$HOME"
          PATH="/opt/tools/bin:$PATH" npm run release -- --tag "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: build-release
          if-no-files-found: error

  draft:
    needs: [checks, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum --check SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes ./*.tgz SHA256SUMS
