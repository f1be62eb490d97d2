# Builds the packages and their checksums for a version's tag, and keeps them as the run's artifact. It publishes nothing.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+", "[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container: debian:12 # only its programs run on all supported systems
    steps:
      - name: Install git, because the packages' version counts the commits
        run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - name: Check that the tag names the version of the source
        run: |
          version=${GITHUB_REF_NAME#v}
          grep -qF "project(tessera VERSION $version " CMakeLists.txt || { echo "CMakeLists.txt does not have version $version"; exit 1; }
          grep -qxF "## $version" docs/changelog.md || { echo "docs/changelog.md has no section for $version"; exit 1; }
      - name: Build the packages
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          tools/package
          tools/package --arm64
      - name: Write the checksums
        run: |
          mkdir build/artifact
          cd build/artifact
          # Both builds have the manual's package, under the same name.
          cp ../package/arm64/tessera* .
          cp ../package/tessera* .
          sha256sum tessera* >SHA256SUMS
          cat SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: tessera-${{ github.ref_name }}
          path: build/artifact
          if-no-files-found: error
