#!/bin/sh
# Runs wrk against Tandem and then against PostgreSQL on this machine, and prints a table. PostgreSQL has a synchronous
# standby, and a small REST server (bench/peers/pgrest) in front. Run this from the repository root, after make build:
#
#   bench/compare.sh
#
# It needs wrk, curl and PostgreSQL. With INSTALL=1 it lists the missing ones and installs them with apt-get.
# BESIDE (default "postgres") selects the stores that Tandem is compared with. For etcd and NATS, run make compare.
#
# To compare this build with another build of Tandem, set OTHER to the directory of that build's binaries. This needs
# only wrk and curl:
#
#   OTHER=bin/release-ad09b6c/bin CONNECTIONS=64 ROUNDS=6 bench/compare.sh
#
# Environment variables, with their defaults:
#
#   DURATION     10s         length of each run
#   CONNECTIONS  "64 1 256"  connection counts; one run for each
#   THREADS      2           wrk threads
#   USERS        20000       users created before measuring
#   UNIQUE                   1 makes emails unique in both stores, and measures sign-ups and lookups by email instead
#   ROUNDS       1           number of rounds; every second one runs the stores in reverse order
#   PORT         7500        first of the ports used
#
# The table also shows the CPU time per request, by process, because it varies less than the request rates.
set -eu

duration=${DURATION:-10s}
connections=${CONNECTIONS:-64 1 256}
threads=${THREADS:-2}
users=${USERS:-20000}
unique=${UNIQUE:-}
acts="create update read"
[ -z "$unique" ] || acts="signup lookup"
rounds=${ROUNDS:-1}
port=${PORT:-7500}
other_bin=${OTHER:-}
beside=${BESIDE:-postgres}
[ -z "$other_bin" ] || beside="other ${BESIDE:-}"
[ -z "$unique" ] || [ -z "$other_bin" ] || { echo "compare: UNIQUE cannot be combined with OTHER" >&2; exit 1; }
here=$(dirname "$0")

for store in ${BESIDE:-}; do
    case "$store" in
    postgres) ;;
    etcd | nats) echo "compare: BESIDE=$store: not supported by this script; run make compare instead" >&2 && exit 1 ;;
    *) echo "compare: BESIDE=$store: expected postgres" >&2 && exit 1 ;;
    esac
done

# lua/load.lua reserves user ids for ten runs; an eleventh would try to create users that already exist.
runs=$((rounds * $(echo "$connections" | wc -w)))
[ "$runs" -le 10 ] || { echo "compare: ROUNDS times the number of CONNECTIONS is $runs; expected at most 10" >&2; exit 1; }

[ -x bin/bench ] || { echo "compare: bin/bench is missing; run make build" >&2; exit 1; }
missing=
command -v wrk >/dev/null || missing="$missing wrk"
command -v curl >/dev/null || missing="$missing curl"
has() { case " $beside " in *" $1 "*) return 0 ;; esac; return 1; }
pg=$(find /usr/lib/postgresql -name initdb 2>/dev/null | sort -V | tail -n 1)
! has postgres || [ -n "$pg" ] || missing="$missing postgresql"
if [ -n "$missing" ]; then
    sudo=
    [ "$(id -u)" = 0 ] || sudo="sudo "
    install="${sudo}apt-get install -y --no-install-recommends$missing"
    if [ "${INSTALL:-}" != 1 ]; then
        echo "compare: missing:$missing. Set INSTALL=1 to install them, or run: $install" >&2
        exit 1
    fi
    echo "compare: installing:$missing ($install)" >&2
    $install
    pg=$(find /usr/lib/postgresql -name initdb 2>/dev/null | sort -V | tail -n 1)
fi
pg=$(dirname "$pg")

dir=$(mktemp -d)
# PostgreSQL does not run as root.
[ "$(id -u)" = 0 ] && as="setpriv --reuid=postgres --regid=postgres --clear-groups" || as=
rest=
finish() {
    bin/bench stop --dir "$dir/tandem" 2>/dev/null || true
    [ -z "$other_bin" ] || bin/bench stop --dir "$dir/other" 2>/dev/null || true
    [ -z "$rest" ] || kill "$rest" 2>/dev/null || true
    for data in "$dir"/postgres/*/postmaster.pid; do
        [ ! -f "$data" ] || $as "$pg/pg_ctl" -D "$(dirname "$data")" -m immediate stop >/dev/null 2>&1 || true
    done
    wait
    rm -rf "$dir"
}
trap finish EXIT
trap 'exit 1' INT TERM

mkdir "$dir/tandem" "$dir/postgres"
bin/bench cluster --detach --dir "$dir/tandem" --port "$port" --http "127.0.0.1:$((port + 9))" \
    ${unique:+--indexes email:unique} >"$dir/cluster.txt" || { cat "$dir/cluster.txt"; exit 1; }
tandem=http://127.0.0.1:$((port + 9))

# This build's bench starts the other build, too, so that both clusters get the same flags and environment.
other=http://127.0.0.1:$((port + 49))
if [ -n "$other_bin" ]; then
    bin/bench cluster --detach --bin "$other_bin" --dir "$dir/other" --port "$((port + 40))" --http "${other#http://}" \
        >"$dir/cluster.txt" || { cat "$dir/cluster.txt"; exit 1; }
    echo "tandem: $(bin/node --version)" >&2
    echo "other:  $("$other_bin/node" --version)" >&2
fi

# start_postgres starts a primary, a synchronous standby and a REST server. Apart from replication and the socket
# locations, PostgreSQL keeps its default settings.
start_postgres() {
    go -C bench/peers build -o "$dir/pgrest" ./pgrest
    sockets=$dir/postgres
    [ -z "$as" ] || { chown postgres: "$sockets" && chmod 755 "$dir"; }
    $as "$pg/initdb" -D "$sockets/first" -U tandem -A trust >"$dir/initdb.txt"
    echo "synchronous_standby_names = '*'" >>"$sockets/first/postgresql.auto.conf"
    # shellcheck disable=SC2086 # a command with its arguments
    $as "$pg/pg_ctl" -w -D "$sockets/first" -l "$sockets/first.log" -o "-p $((port + 30)) -k $sockets -h ''" start >/dev/null
    $as "$pg/pg_basebackup" -h "$sockets" -p "$((port + 30))" -U tandem -D "$sockets/second" -R -c fast
    $as "$pg/pg_ctl" -w -D "$sockets/second" -l "$sockets/second.log" -o "-p $((port + 31)) -k $sockets -h ''" start >/dev/null
    "$dir/pgrest" --listen "127.0.0.1:$((port + 32))" ${unique:+--unique} \
        --database "host=$sockets port=$((port + 30)) user=tandem dbname=postgres pool_max_conns=32" &
    rest=$!
    postgres=http://127.0.0.1:$((port + 32))
    until curl -s -o /dev/null "$postgres/api/user/nobody"; do
        kill -0 "$rest" || exit 1
        sleep 0.1
    done
}
! has postgres || start_postgres

# spent PIDS: prints the CPU time used so far by these processes and their terminated children, in clock ticks
# (see proc(5)).
spent() {
    sum=0
    for pid in $1; do
        [ -f "/proc/$pid/stat" ] || continue
        # shellcheck disable=SC2046 # split into fields; the name before the last ")" may contain spaces
        set -- $(sed 's/.*) //' "/proc/$pid/stat")
        sum=$((sum + ${12} + ${13} + ${14} + ${15}))
    done
    echo "$sum"
}
ticks=$(getconf CLK_TCK)
# databases: prints the process ids of PostgreSQL, which runs one process per connection.
databases() {
    for data in "$dir"/postgres/*/postmaster.pid; do
        [ ! -f "$data" ] || { first=$(head -n 1 "$data") && echo "$first" && pgrep -P "$first"; }
    done
}

url_of() { case "$1" in tandem) echo "$tandem" ;; other) echo "$other" ;; *) echo "$postgres" ;; esac; }

# load TARGET ACT RUN DURATION CONNECTIONS: runs wrk once and stores its figures in $result. If any request fails, it
# prints wrk's output, and the script exits with an error at the end.
failed=0
load() {
    url=$(url_of "$1")
    [ "$5" -ge "$threads" ] && run_threads=$threads || run_threads=1
    wrk -t "$run_threads" -c "$5" -d "$4" --timeout 5s -s "$here/lua/load.lua" "$url" -- "$1" "$2" "$3" "$users" >"$dir/wrk.txt" 2>&1 || { cat "$dir/wrk.txt" >&2; exit 1; }
    result=$(sed -n 's/^RESULT //p' "$dir/wrk.txt")
    # shellcheck disable=SC2086 # a list of figures
    set -- "$1" "$2" $result
    if [ $# -ne 9 ] || [ "$5" != 0 ] || [ "$6" != 0 ]; then
        echo "compare: $1 $2: some requests failed" >&2
        cat "$dir/wrk.txt" >&2
        failed=1
    fi
}

echo "creating $users users in each store" >&2
awk -v users="$users" 'BEGIN { print "id,name,email,group"
    for (n = 0; n < users; n++) printf "bench-%09d,Ada Lovelace,bench-%09d@example.org,7\n", n, n }' >"$dir/users.csv"
for target in tandem $beside; do
    if [ "$target" = postgres ]; then
        "$pg/psql" -q -h "$sockets" -p "$((port + 30))" -U tandem postgres -v ON_ERROR_STOP=1 \
            -c 'COPY users FROM STDIN (FORMAT csv, HEADER)' -c 'VACUUM ANALYZE users' -c CHECKPOINT <"$dir/users.csv"
    else
        bin/tandem import "$dir/users.csv" --gateway "$(url_of "$target")" >&2
    fi
    # wrk sees only the status, which is also 200 if a lookup finds nothing.
    [ -z "$unique" ] || curl -s "$(url_of "$target")/api/user?email=BENCH-000000000@example.org" | grep -q Lovelace ||
        { echo "compare: $target finds no user by email" >&2; exit 1; }
done

printf '%-8s %-8s %11s %10s %8s %8s %8s %7s   %s\n' store what connections requests/s 'p50 ms' 'p99 ms' 'max ms' failed \
    'CPU µs per request' | tee "$dir/table.txt"
run=0
round=0
targets="tandem $beside"
while [ "$round" -lt "$rounds" ]; do
    for count in $connections; do
        for act in $acts; do
            for target in $targets; do
                case "$target" in
                tandem | other) front=gateway back=nodes fronts=$(cat "$dir/$target/gateway.pid") backs=$(cat "$dir/$target"/db-*.pid) ;;
                *) front=pgrest back=postgres fronts=$rest backs=$(databases) ;;
                esac
                of_front=$(spent "$fronts") of_back=$(spent "$backs")
                load "$target" "$act" "$run" "$duration" "$count"
                [ "$target" != postgres ] || backs=$(databases) # the run may have added connections, each with a process
                of_front=$(($(spent "$fronts") - of_front)) of_back=$(($(spent "$backs") - of_back))
                # shellcheck disable=SC2086 # a list of figures
                set -- $result
                parts="$front $of_front $back $of_back"
                # shellcheck disable=SC2086 # names and ticks
                times=$(printf '%s %s\n' $parts | awk -v n="$1" -v hz="$ticks" '{ printf "%s %.0f  ", $1, $2 / hz * 1e6 / n }')
                printf '%-8s %-8s %11s %10s %8s %8s %8s %7s   %s\n' "$target" "$act" "$count" "$2" "$5" "$6" "$7" "$(($3 + $4))" \
                    "$times" | tee -a "$dir/table.txt"
            done
        done
        run=$((run + 1))
    done
    round=$((round + 1))
    # Reverse the order, because a store's compactions slow down the store that is measured after it.
    # shellcheck disable=SC2086 # a list of names
    targets=$(printf '%s\n' $targets | tac)
done
awk 'NR > 1 { if (!($3 in seen)) { seen[$3]; order[++m] = $3 } rate[$1, $2, $3] += $4; middle[$1, $2, $3] += $5
        each[$1, $2, $3, ++rounds[$1, $2, $3]] = $4 }
    END { print ""; n = split(measured, acts, " "); k = split(beside, others, " ")
        for (o = 1; o <= k; o++) for (j = 1; j <= m; j++) for (i = 1; i <= n; i++) {
            at = acts[i] SUBSEP order[j]; other = others[o]
            if (rate[other, at] == 0) continue
            low = high = ""
            for (r = 1; r <= rounds[other, at]; r++) if (each[other, at, r] > 0) {
                ratio = each["tandem", at, r] / each[other, at, r]
                if (low == "" || ratio < low) low = ratio
                if (high == "" || ratio > high) high = ratio
            }
            printf "%s connections: Tandem does %.3f times as many %ss as %s (%.2f to %.2f by round), at %.2f times the p50\n", order[j], \
                rate["tandem", at] / rate[other, at], acts[i], other, low, high, middle["tandem", at] / middle[other, at]
        } }' beside="$beside" measured="$acts" "$dir/table.txt"
[ "$failed" = 0 ]
