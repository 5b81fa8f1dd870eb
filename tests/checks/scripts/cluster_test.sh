#!/usr/bin/env bash
# scripts/cluster does not take the output of an earlier start for that of its own nodes, and leaves
# a directory alone if its cluster is running or is of another kind.
#   cluster_test.sh SOURCE_DIR
source "$(dirname "$0")/lib.sh"
mkdir -p "$work/build/bin" "$work/cluster/node"{1,2,3}
write_script "$work/build/bin/kvhost" 'echo "the port is in use" >&2; exit 74'
write_script "$work/build/bin/kvctl" 'true'
for n in 1 2 3; do echo ready >"$work/cluster/node$n/out"; done

# A background shell expands PS4 before it opens its output. This delays it there, as a busy machine
# can. The main shell and command substitutions, which write to a pipe, are not delayed.
cat >"$work/late.sh" <<'END'
PS4='$((pid = BASHPID))$([[ $pid == $$ || -p /proc/$pid/fd/1 ]] || sleep 2)'
exec {BASH_XTRACEFD}>/dev/null
set -x
END
BASH_ENV=$work/late.sh KVHOST_BUILD=$work/build fails "$checkout/scripts/cluster" raft "$work/cluster"
prints 'node1 did not become ready'
prints 'the port is in use'

export KVHOST_BUILD=$work/build
cluster() { timeout 60 "$checkout/scripts/cluster" "$@" "$work/cluster"; }
keeps_its_files() { diff -r "$work/before" "$work/cluster" || fail "the refused start changed files"; }
mkdir "$work/cluster/node"{1,2,3}/data
cp -R "$work/cluster" "$work/before"
write_script "$work/build/bin/kvhost" 'echo ready'

# Another strategy in the files of all members would split the cluster.
fails cluster leader-follower
prints 'was made by "scripts/cluster raft"'
fails cluster --shards 1
prints 'was made by "scripts/cluster raft"'
keeps_its_files

# The nodes of the first start run until the test removes their file.
touch "$work/running"
write_script "$work/build/bin/kvhost" \
  "echo started >&2; echo ready; while [ -e $work/running ]; do sleep 0.1; done"
cluster raft >"$work/first" &
timeout 60 sh -c "until grep -q 'Three nodes' $work/first; do sleep 0.1; done"
cp -R "$work/cluster/." "$work/before"
write_script "$work/build/bin/second" 'echo locked >&2; exit 75'
mv "$work/build/bin/second" "$work/build/bin/kvhost"
fails cluster raft
prints 'is already running'
keeps_its_files
rm "$work/running"
wait $!

# With the data of one node, the change of the strategy is a documented procedure.
write_script "$work/build/bin/kvhost" 'echo ready'
rmdir "$work/cluster/node"{2,3}/data
succeeds cluster leader-follower

# A file system that cannot lock a directory does not prevent a start.
write_script "$work/mocks/flock" 'exit 65'
succeeds cluster leader-follower

touch "$work/cluster/layout.json"
fails cluster raft
prints 'was made by "scripts/cluster --shards M"'
