# Publishes the Debian package and the two images of a tag, with their checksums, as the files of a release.
name: release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

defaults:
  run:
    shell: bash # with pipefail

jobs:
  checks:
    uses: ./.github/workflows/checks.yml
    with:
      all: true

  package:
    # The package is linked with this system's RocksDB, and docs/deploy.md installs it on Debian 12.
    runs-on: ubuntu-24.04
    container: debian:bookworm
    timeout-minutes: 45
    steps:
      # Before the checkout: without git it would be a copy that does not know its commit.
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # A suffix such as -dev puts a ~ in the package's name. GitHub would replace that, and break SHA256SUMS.
      - name: Check the tag
        run: |
          version=$(sed -n 's/^const version = "\(.*\)"$/\1/p' internal/proc/program.go)
          [[ $GITHUB_REF_NAME == "$version" ]] || { echo "the tag is $GITHUB_REF_NAME, but the version is $version"; exit 1; }
          [[ $version != *-* ]] || { echo "$version is not a release"; exit 1; }
      # The toolchain in go.mod may lack a later security fix. Without a cache, nothing in the
      # package comes from another run.
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          check-latest: true
          cache: false
      - run: make deb
      - uses: actions/upload-artifact@v7
        with:
          name: package
          path: bin/tandem_*.deb
          if-no-files-found: error

  images:
    needs: package # which checks the tag
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - run: make images
      # Each file also has the tags "latest" and "local", which the compose files and the manifests use.
      - name: Save the images
        run: |
          for image in tandem-db tandem-gateway; do
            docker tag "$image" "$image:$GITHUB_REF_NAME"
            docker save "$image":{"$GITHUB_REF_NAME",latest,local} | gzip >"${image}_${GITHUB_REF_NAME#v}_amd64.tar.gz"
          done
      - name: Copy the licences out of the gateway's image
        run: |
          container=$(docker create tandem-gateway)
          for name in module-licenses debian-licenses; do
            docker cp "$container:/usr/share/doc/tandem/$name" "tandem-$name.txt"
          done
          docker rm "$container"
      - uses: actions/upload-artifact@v7
        with:
          name: images
          path: tandem-*
          if-no-files-found: error

  publish:
    # Only this job may write, and it runs none of the repository's code.
    needs: [checks, package, images]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          NOTES: >-
            The package is for Debian 12, and all files are for amd64. Check them with
            `sha256sum --check --ignore-missing SHA256SUMS`, and load an image with `docker load --input FILE`.
            Read CHANGELOG.md before you upgrade. The gateway's image contains glibc, under the LGPL 2.1;
            tandem-debian-licenses.txt has its version, source and licence.
        run: |
          sha256sum tandem* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "$GITHUB_REF_NAME" --notes "$NOTES" tandem* SHA256SUMS
