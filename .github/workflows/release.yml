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
      - uses: actions/checkout@v6
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # A suffix such as -dev puts a ~ in the package's name. GitHub would replace that, and break SHA256SUMS.
      - name: Check the tag
        run: |
          version=$(sed -n 's/^const version = "\(.*\)"$/\1/p' internal/proc/program.go)
          [[ $GITHUB_REF_NAME == "$version" ]] || { echo "the tag is $GITHUB_REF_NAME, but the version is $version"; exit 1; }
          [[ $version != *-* ]] || { echo "$version is not a release"; exit 1; }
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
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
      - uses: actions/checkout@v6
      - run: make images
      # Each file also has the tags "latest" and "local", which the compose files and the manifests use.
      - name: Save the images
        run: |
          for image in tandem-db tandem-gateway; do
            docker tag "$image" "$image:$GITHUB_REF_NAME"
            docker save "$image":{"$GITHUB_REF_NAME",latest,local} | gzip >"${image}_${GITHUB_REF_NAME#v}_amd64.tar.gz"
          done
      - uses: actions/upload-artifact@v7
        with:
          name: images
          path: tandem-*.tar.gz
          if-no-files-found: error

  publish:
    # Only this job may write, and it runs none of the repository's code.
    needs: [package, images]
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
            Read CHANGELOG.md before you upgrade.
        run: |
          # The images contain the same Go modules as the package, but not their licences.
          dpkg-deb --fsys-tarfile tandem_*.deb | tar -xO ./usr/share/doc/tandem/module-licenses.gz >tandem-module-licenses.gz
          sha256sum tandem* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "$GITHUB_REF_NAME" --notes "$NOTES" tandem* SHA256SUMS
