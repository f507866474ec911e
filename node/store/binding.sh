#!/usr/bin/env bash
# usage: binding.sh modfile NAME.mod   writes NAME.mod and NAME.sum, for "go build -modfile=NAME.mod"
#        binding.sh workspace          writes go.work if plain go commands need it
#        binding.sh check VERSION      fails unless there is a binding for that version of RocksDB
#        binding.sh system             fails unless this is Linux, and has Go
#
# Each release of grocksdb, the Go binding, compiles against only one version of RocksDB. go.mod names the release for
# Debian 12. The modfile is a copy of go.mod that names the release for the RocksDB that the C++ compiler finds.
set -euo pipefail

module=github.com/linxGnu/grocksdb

# refuse REASON: says why this system cannot build Tandem and what to do instead, and exits.
refuse() {
  printf '%s\n' "$1" 'Run Tandem in containers instead: docker compose up --build (or docker-compose)' \
    'Run its tests in a container: make container-test' >&2
  exit 1
}

# binding VERSION: prints the grocksdb release for that version of RocksDB and its two go.sum checksums. It prints
# nothing if go.mod already names that release. For an unsupported version, it prints advice and fails.
binding() {
  case $1. in
    7.8.*) ;;
    8.9.*) echo v1.8.12 h1:1/pCztQUOa3BX/1gR3jSZDoaKFpeHFvQ1XrqZpSvZVo= h1:xZCIb5Muw+nhbDK4Y5UJuOrin5MceOuiXkVUR7vp4WY= ;;
    9.10.*) echo v1.9.8 h1:vOIKv9/+HKiqJAElJIEYv3ZLcihRxyP7Suu/Mu8Dxjs= h1:C3CNe9UYc9hlEM2pC82AqiGS3LRW537u9LFV4wIZuHk= ;;
    9.11.*) echo v1.9.9 h1:CzSS/vHLtVIdxdrjvqWR/sm93u/0eB6UcoO14YqObnw= h1:C3CNe9UYc9hlEM2pC82AqiGS3LRW537u9LFV4wIZuHk= ;;
    *) refuse "The node needs RocksDB 7.8 or 9.10 (Debian 12, 13), or 8.9 or 9.11 (Ubuntu 24.04, 26.04); this system has ${1:-none}." ;;
  esac
}

# installed: prints the version in RocksDB's headers, or nothing if they are not installed.
installed() {
  # The variables are unquoted so that they are split into words, as cgo splits them.
  { ${CXX:-g++} ${CGO_CPPFLAGS:-} ${CGO_CFLAGS:-} -x c++ -E -dM -include rocksdb/version.h /dev/null 2>/dev/null || true; } |
    awk '{v[$2] = $3} END {if (NR && v["ROCKSDB_MAJOR"]) print v["ROCKSDB_MAJOR"] "." v["ROCKSDB_MINOR"] "." v["ROCKSDB_PATCH"]}'
}

# modfile NAME: writes NAME.mod and NAME.sum. It replaces them by renaming, because another make may be reading them.
modfile() {
  local name=$1 new=$1.$$ row version sum mod_sum
  row=$(binding "$(installed)")
  read -r version sum mod_sum <<<"$row"

  mkdir -p "$(dirname "$name")"
  cat go.mod >"$new.mod"
  cat go.sum >"$new.sum"
  if [ -n "$version" ]; then
    go mod edit -modfile="$new.mod" -replace="$module=$module@$version"
    printf '%s\n' "$module $version $sum" "$module $version/go.mod $mod_sum" >>"$new.sum"
  fi

  mv -f "$new.sum" "$name.sum"
  mv -f "$new.mod" "$name.mod"
}

# workspace: selects the same release for editors, and for go commands outside make. A developer's own go.work stays.
workspace() {
  local mark='// Written by "make deps", to select the Go binding for the installed RocksDB.' row
  [ -w . ] || return 0
  [ ! -s go.work ] || grep -qxF "$mark" go.work || return 0

  row=$(binding "$(installed)")
  rm -f go.work
  [ -z "$row" ] || printf '%s\n' "$mark" "$(grep '^go ' go.mod)" 'use .' "replace $module => $module ${row%% *}" >go.work
}

case ${1:-} in
  modfile) modfile "${2%.mod}" ;;
  workspace) workspace ;;
  check) binding "${2:-}" >/dev/null ;;
  system)
    [ "$(uname)" = Linux ] || refuse "The node needs Linux; this system is $(uname). \"make macos\" builds only the tandem command."
    command -v go >/dev/null || refuse "Go $(sed -n 's/^go //p' go.mod) or later is not in PATH; get it from https://go.dev/dl/."
    ;;
  *) sed -n '2,5s/^# //p' "$0" >&2; exit 2 ;;
esac
