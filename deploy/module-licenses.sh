#!/usr/bin/env bash
# Prints the licences of Go and of the Go modules that the programs contain, which must accompany the package and the
# images. It runs in the repository's root.
set -euo pipefail

{
  echo "Go $(go env GOROOT)"
  go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}' ./node ./gateway ./cli/tandem ./bench |
    sort -u
} | while read -r name dir; do
  printf '\n== %s\n\n' "$name"
  find "$dir/" -maxdepth 1 -type f -iregex '.*/\(un\)?\(licen[cs]e\|copying\|notice\)[^/]*' -print0 | sort -z | xargs -0r cat
done
