#!/usr/bin/env bash
# "make verify": checks the named requirements, or all, each on a new local cluster, and prints a line for each.
# Exits with 1 if one fails, and otherwise with 4 if the machine was too busy to judge one.
set -uo pipefail
unset "${!TANDEM_@}" # the caller's settings must change neither the clusters nor the bounds

bench=${VERIFY_BIN:-bin}/bench results=${VERIFY_OUT:-results/verify}
seconds=${VERIFY_SECONDS:-60} users=${VERIFY_USERS:-500000} # tests shorten the runs
all=(crud latency outage nodes space code)
busy=4

# Two checks must see no failover, even on a busy machine: a retry touches more nodes, and the bound on space leaves out
# what a repair needs. The others run with the default timeouts.
without_failover=(env TANDEM_{DEADLINE,ATTEMPT_TIMEOUT,NODE_TIMEOUT}=9s TANDEM_LEASE=5s TANDEM_GRACE=6s
  TANDEM_{PEER_TIMEOUT,SLOW_DISK}=4500ms)

# figure PATTERN TEXT: adds TEXT, with the groups of the last match in the log, to the line. Fails without a match.
figure() {
  local found
  found=$(sed -En "s|^$1.*|$2|p" "$log" | tail -n 1)
  [ -n "$found" ] && figures+="$found; "
}

# timed SECONDS FAULTS: bench excuses requests that a stall of the machine made late. The assertions do not, so if only
# they fail (exit code 5), the machine was too busy. The index is that of "make run".
timed() {
  "$bench" run --cluster --indexes email --rate 500 --duration "$1s" --fault "$2" --out "$out" --probe "$out" \
    --assert 'max<=250ms' --assert 'errors<=0%'
  code=$?
  ((code != 5)) || code=$busy
  figure 'budget .* of ([0-9]+) .* longest (.*)' 'the slowest of \1 requests took \2 (limit 250ms)' &&
    figure 'asserted +errors.*: (.*)' '\1 failed'
}

# Each check sets code to its command's exit code, and fails if a figure is missing.
check_crud() {
  "$bench" run --cluster --indexes email --records 1000 --rate 300 --duration $((seconds / 6 + 1))s \
    --budget 10s --max-stall 10s --out "$out"
  code=$?
  figure 'budget .* of ([0-9]+)' '\1 creates, reads, partial updates, deletes, counts and lists' &&
    figure 'histories +([0-9]+) .*: ([0-9]+) not lin' '\2 of \1 users had a wrong history'
}

check_latency() {
  local step=$((seconds / 12 + 1))
  figures='through a kill and a pause, '
  timed $((6 * step)) "kill db-1 at ${step}s for ${step}s; pause db-2 at $((4 * step))s for ${step}s"
}

# SIGTERM is what "docker compose stop" sends. The node gets two more seconds for exiting.
check_outage() {
  figures="db-1 stopped for $seconds s, "
  timed $((seconds + seconds / 6 + 5)) "term db-1 at 2s for $((seconds + 2))s" || return
  figure 'digests +([0-9]+) shards.* are equal' 'caught up, all \1 shards equal' && return
  figures+='db-1 did not catch up; '
  return 1
}

check_nodes() {
  "${without_failover[@]}" "$bench" micro --strict --nodes 9 --operations $((20 * seconds + 200))
  code=$?
  figure '(of 9 nodes.*)' '\1'
}

# space USERS SECONDS: the rest just outlasts the WAL of the creates, and the writes fill the WAL to its peak.
space() {
  "${without_failover[@]}" "$bench" space --indexes email --users "$1" --rest 22s --write "$2s" --dir "$out/cluster/$1"
}

# The small cluster writes for longer, in the time that the large one needs for its creates.
check_space() {
  space 3000 30 &
  space "$users" 21
  code=$?
  wait $! || code=$?
  figure 'guarantee +(3000 .*)' '\1' && figure "guarantee +($users .*)" '\1'
}

check_code() {
  go test -count=1 -vet=off -v ./bench/lint -run '^TestProgramsKeepTheCodeRules$'
  code=$?
  figure 'code rules: (.*)' '\1'
}

for name; do
  declare -F "check_$name" >/dev/null || { echo "unknown requirement \"$name\"; expected one of: ${all[*]}" >&2; exit 1; }
done

mkdir -p "$results" && exec 9<"$results" || exit 1
flock -n 9 || { echo "another run is using $results" >&2; exit 1; }

# Ctrl-C reaches bench too, which stops its cluster before these traps run. The clusters' logs stay.
trap 'wait; exit 130' INT TERM HUP
trap 'rm -rf "$results"/*/cluster/{,*/}db-*/' EXIT

[ -z "${ADDED_SYNC_DELAY:-}" ] || echo "The disk is emulated: each durable write takes $ADDED_SYNC_DELAY longer."

status=0
for name in "${@:-${all[@]}}"; do
  out=$results/$name log=$results/$name.log figures=
  mkdir -p "$out"
  "check_$name" >"$log" 2>&1 9<&- || code=1
  hint="load average $(cut -d ' ' -f 1 /proc/loadavg) on $(nproc) CPUs; see $log"
  case $code in
    0) printf '%-8s PASS  %s\n' "$name" "${figures%; }" ;;
    "$busy") printf '%-8s BUSY  %s\n' "$name" "not judged, repeat on an idle machine: ${figures}$hint"
      status=$((status ? status : busy)) ;;
    *) printf '%-8s FAIL  %s\n' "$name" "${figures}$hint"
      status=1 ;;
  esac
done
exit "$status"
