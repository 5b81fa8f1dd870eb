#!/usr/bin/env bash
# The samples and the verdict of scripts/soak.   soak_test.sh SOURCE_DIR
source "$(dirname "$0")/lib.sh"
# shellcheck source=/dev/null
source "$checkout/scripts/soak_figures.sh"

mkdir "$work/data" "$work/far"
touch "$work/data/"{1,2}.sst
succeeds sample_figures $$ "$work/data" "$work/no-backup-yet"
prints '^\{"second":[0-9]+,"remote_kib":0,"rss_kib":[1-9][0-9]*,"fds":[1-9][0-9]*,"files":2,"disk_kib":[0-9]+\}$'

# These programs list the rest and then fail if an entry vanishes under them.
for program in du find ls; do
  write_script "$work/mocks/$program" "$(command -v "$program") \"\$@\"; echo 'No such file' >&2; exit 1"
done
hash -r
succeeds sample_figures $$ "$work/data" "$work/far"
prints '"fds":[1-9][0-9]*,"files":2,"disk_kib":[0-9]+\}$'
does_not_print 'No such file'

# A node or a data directory that is gone has no figures, which would look flat.
fails sample_figures $$ "$work/gone" "$work/far"
fails sample_figures 0 "$work/data" "$work/far"

# verdict SECONDS [FIGURE=EXPRESSION…]: evaluates a sample every 10 s. An expression may use `second`.
verdict() {
  local second rss_kib=200000 fds=30 files=20 disk_kib=100000
  # The remote fills for two minutes, and then loses a minute of history with each backup.
  local remote_kib='20000 * (second < 120 ? second : 60 + second % 60)'
  local "${@:2}" seconds=$1
  for ((second = 5; second <= seconds; second += 10)); do
    printf '{"second":%d,"remote_kib":%d,"rss_kib":%d,"fds":%d,"files":%d,"disk_kib":%d}\n' \
      "$second" $((remote_kib)) $((rss_kib)) $((fds)) $((files)) $((disk_kib))
  done | evaluate_figures
}

for seconds in 380 600 1800; do
  succeeds verdict "$seconds"
  [[ $(grep -c '^flat ' "$work/out") -eq 5 ]] || fail "a steady run of $seconds s is not flat"
done

for seconds in 120 300; do
  succeeds verdict "$seconds"
  prints '^not evaluated remote_kib: the run is too short'
  [[ $(grep -c '^flat ' "$work/out") -eq 4 ]] || fail "the other figures of $seconds s are not flat"
done
for seconds in 0 20; do
  succeeds verdict "$seconds"
  does_not_print '^(flat|grew)'
done

for growth in 'remote_kib=20000*second' 'rss_kib=200000+400*second' 'fds=30+second/10' \
  'files=20+second/10' 'disk_kib=100000+400*second'; do
  succeeds verdict 600 "$growth"
  prints "^grew ${growth%%=*}: "
  [[ $(grep -c '^grew ' "$work/out") -eq 1 ]] || fail "another figure grew with $growth"
done

# Each kill during a backup can delay the pruning by an interval, which is not growth. A remote
# that keeps a little more after each pruning, or that is no longer pruned, does grow.
succeeds verdict 600 'remote_kib=20000 * (second < 420 ? 60 + second % 60 : 60 + (second - 420) % 180)'
prints '^flat remote_kib'
for growth in '20000 * (60 + second % 60) + 4000 * second' '20000 * (second < 300 ? 60 + second % 60 : second - 180)'; do
  succeeds verdict 600 "remote_kib=$growth"
  prints '^grew remote_kib'
done

# The limit is a quarter more, plus the figure's slack.
succeeds verdict 600 'fds=second < 300 ? 40 : 66'
prints '^flat fds: 40 → 66$'
succeeds verdict 600 'fds=second < 300 ? 40 : 67'
prints '^grew fds: 40 → 67$'

# After the last backups, the remote holds two copies of the data and 64 MiB at most.
write_script "$work/mocks/du" "cat \"\$2/kib\""
echo 100000 >"$work/data/kib"
echo 265536 >"$work/far/kib"
succeeds wait_until_pruned "$work/data" "$work/far" 0
echo 265537 >"$work/far/kib"
fails wait_until_pruned "$work/data" "$work/far" 1
