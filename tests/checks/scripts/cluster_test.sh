#!/usr/bin/env bash
# scripts/cluster does not take the output of an earlier start for that of its own nodes.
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
