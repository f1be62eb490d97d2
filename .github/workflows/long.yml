# tools/test --long, in parts, because a job may take six hours at most.
name: long

on:
  schedule:
    - cron: "17 1 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-latest
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v4
      - id: list # the last entry stands for all fresh seeds
        run: echo "parts=$({ tools/test --long --list; echo "--only '*..*'"; } | jq --raw-input . | jq --slurp --compact-output .)" >>"$GITHUB_OUTPUT"

  test:
    name: ${{ matrix.part }}
    needs: parts
    runs-on: ubuntu-latest
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.parts) }}
    container:
      image: debian:12
      # As in test.yml. The tests also mount overlays in /tmp, so that must not be an overlay itself.
      options: --privileged --init --volume /dev:/dev --volume /tmp
    steps:
      - name: Install git, so that the checkout has the history
        run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - name: Run the tests
        run: |
          git config --global --add safe.directory '*'
          tools/test --long ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ strategy.job-index }}
          path: |
            build/test.log
            build/long
            build/scenario-logs
          if-no-files-found: ignore
