#!/usr/bin/env bash
# kvbench with our own engine as its peer: what it reports, refuses and leaves behind. No speed is judged.
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$work"
cp "$build/bin/kvbench" .

# worker NAME ARGUMENTS [FILTER]: few operations and little memory, whatever the row asks for
worker() {
  printf '#!/bin/bash\nset -o pipefail\n"%s" "$@" operations=1000 memtable_mb=1 %s | %s\n' \
    "$build/bin/kvbench_worker_kvhost" "$2" "${3:-cat}" >"kvbench_worker_$1"
  chmod +x "kvbench_worker_$1"
}
# ends CODE WORDS ARGUMENTS…
ends() {
  local code=0
  ./kvbench --keys 1000 --json result.json "${@:3}" >log 2>&1 || code=$?
  same "exit code of ${*:3}" "$1" "$code"
  grep -qF -- "$2" log || fail "${*:3}: '$2' was not said"
}
# result EXPRESSION: in Python, of the members of result.json
result() { python3 -c "import json; print(eval('''$1''', json.load(open('result.json'))))"; }

worker kvhost ""
# shellcheck disable=SC2016  # the worker's own arguments
worker stalling "" 'sed "s/\(longest_stall_ms\":\)[^,]*/\1$([[ $* == *seed=2* ]] && echo 900 || echo 1)/"'
# shellcheck disable=SC2016
worker dipping "" 'sed "s/\(windows_100ms\":\)[^]]*/\1[50,$([[ $* == *seed=2* ]] && echo 4 || echo 50),50,1/"'
worker other_writes seed=77

ends 64 "--only fillrandon: no such row" --only fillrandon
ends 64 "--peers rocksdv: cannot find" --peers rocksdv
ends 64 "--rounds: expected at least 1" --rounds 0
ends 0 fillsync-8t --list --only fillsync

mkdir place
touch place/precious
ends 0 ycsbd --peers stalling --dir place --rounds 3 --only fillrandom,fillsustained,ycsbd
same "what is left in --dir" precious "$(ls place)"
same "the worst round's stall" 900.0 "$(result 'rows[2]["peer_longest_stall_ms"]')"
same "a burst ends before its flush" True "$(result 'rows[0]["ops_per_s"] > rows[1]["ops_per_s"]')"

ends 0 fillrandom-16k --peers dipping --rounds 3 --only fillrandom-16k
same "rounds, and the one that is drawn" "[3, 1.0, [50, 4, 50, 1]]" \
  "$(result 'list(map(rows[0].get, ["rounds", "peer_slow_windows", "peer_windows_100ms"]))')"

# The same keys with other versions, as after lost overwrites. The row behind it is measured all the same.
ends 1 "have read different rows" --peers other-writes --rounds 1 --only overwritezipf,readseq
same "rows" "(['overwritezipf'], ['readseq'])" "$(result 'list(left_out), [row["workload"] for row in rows]')"

ends 0 "an earlier run skipped overwritezipf" --merge result.json
ends 1 "nowhere/plot.svg: cannot be written" --merge result.json --svg nowhere/plot.svg
