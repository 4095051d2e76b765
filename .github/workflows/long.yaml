name: Long checks

on:
  schedule:
    - cron: '17 2 * * *'

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/checks.yaml
    with:
      sections: long
