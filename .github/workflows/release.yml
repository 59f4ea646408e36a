# A tag such as v1.2.3 publishes the packages, the image and the manual. A run by hand publishes nothing.
name: Release

on:
  push:
    tags: ["v[0-9]+.*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  # For the links that leave the manual.
  XTASK_SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.sha }}

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  package:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux-amd64, runner: ubuntu-24.04 }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm }
          - { platform: macos-amd64, runner: macos-15-intel }
          - { platform: macos-arm64, runner: macos-15 }
          - { platform: windows-amd64, runner: ubuntu-24.04, options: --windows }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      # The maintainer of the Debian package.
      DEBEMAIL: ${{ github.repository_owner }} <${{ github.repository_owner }}@users.noreply.github.com>
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: rustup toolchain install --no-self-update
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - name: Compare the tag with the version
        if: github.event_name == 'push'
        run: |
          version=$(cargo metadata --no-deps --format-version 1 | jq -r '.packages[] | select(.name == "beegate").version')
          test "$GITHUB_REF_NAME" = "v$version"
      - uses: mamba-org/setup-micromamba@v2
        if: startsWith(matrix.platform, 'windows')
        with:
          init-shell: none
      - name: Install MinGW, Wine and the README's grpcurl
        if: startsWith(matrix.platform, 'windows')
        run: |
          sudo apt-get update
          sudo apt-get install -y --no-install-recommends gcc-mingw-w64-x86-64-win32 wine wine64 wine64-preloader
          micromamba create --yes --prefix "$RUNNER_TEMP/grpcurl" --channel conda-forge grpcurl
          echo "$RUNNER_TEMP/grpcurl/bin" >> "$GITHUB_PATH"
      - run: cargo xtask package --out packages --test ${{ matrix.options }}
      - name: Install the Debian package
        if: startsWith(matrix.platform, 'linux')
        run: |
          sudo apt-get install -y ./packages/*.deb
          beegate --version
      # The suites of CI ran on a build without the profile.
      - name: Test the profile-guided binary
        if: startsWith(matrix.platform, 'linux')
        env:
          TEST_BINARY: /usr/bin/beegate
          TEST_INTEROP_REQUIRE: "1"
        run: cargo xtask storage
      - uses: actions/upload-artifact@v5
        with:
          name: ${{ matrix.platform }}
          path: packages
          if-no-files-found: error

  image:
    needs: [ci, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v6
        with:
          pattern: linux-*
          path: artifacts
      # These replace the Dockerfile's build stage, so nothing is compiled or emulated.
      - name: Unpack the archives
        run: |
          for architecture in amd64 arm64; do
            mkdir -p "build/unpacked/$architecture"
            tar -xzf "artifacts/linux-$architecture"/*.tar.gz --strip-components=1 -C "build/unpacked/$architecture"
          done
      - uses: docker/setup-buildx-action@v3
      - name: Start the image
        run: |
          docker buildx build --build-context build=build --load --tag beegate .
          docker compose --file deploy/compose.yaml up --no-build --wait
          docker compose --file deploy/compose.yaml down
      - uses: docker/metadata-action@v5
        id: metadata
        with:
          images: ghcr.io/${{ github.repository }}
          tags: |
            type=semver,pattern={{version}}
            type=semver,pattern={{major}}.{{minor}}
      - uses: docker/login-action@v3
        if: github.event_name == 'push'
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - uses: docker/build-push-action@v6
        with:
          context: .
          build-contexts: build=build
          platforms: linux/amd64,linux/arm64
          tags: ${{ steps.metadata.outputs.tags }}
          labels: ${{ steps.metadata.outputs.labels }}
          push: ${{ github.event_name == 'push' }}

  release:
    if: github.event_name == 'push'
    needs: [image]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
      # For the attestation.
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v6
        with:
          pattern: "{linux,macos,windows}-*"
          path: artifacts
      - name: Combine and verify the checksums
        run: |
          mv artifacts/*/*.{tar.gz,zip,deb,whl,tgz} .
          cat artifacts/*/SHA256SUMS > SHA256SUMS
          sha256sum --check --strict SHA256SUMS
      - name: Combine the npm packages into one for all platforms
        run: |
          combined=beegate-${GITHUB_REF_NAME#v}.tgz
          deploy/npm/combine.sh "$combined" ./*.tgz
          sha256sum "$combined" >> SHA256SUMS
      # The checksums come from the same place as the files, so they do not show who built them.
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: SHA256SUMS
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes --prerelease="$PRERELEASE" ./*.{tar.gz,zip,deb,whl,tgz} SHA256SUMS

  manual:
    if: github.event_name == 'push' && !contains(github.ref_name, '-')
    needs: [release]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v6
        with:
          name: linux-amd64
      - run: tar -xzf ./*.tar.gz --strip-components=1
      - uses: actions/upload-pages-artifact@v4
        with:
          path: manual
      - uses: actions/deploy-pages@v4
