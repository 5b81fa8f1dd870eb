package raftnode

import (
	"errors"
	"fmt"
	"time"

	"kvhost/raftlog"

	"golang.org/x/sys/unix"
)

// What the log's disk must have free or in the node's reserve. Segments are allocated ahead, so this is
// only for a save that runs past the end of one. The host refuses new data well before this point, and
// the log must go on until then to carry deletes.
const leastRoom = 4 * saveBytes

// With less free space, the log keeps only what a follower is known to need. By default, the host
// needs up to this much to accept writes again, and no delete would shorten the log.
const leastRoomToRetain = 256 << 20

// How often the room is looked at, at most.
const roomLook = 5 * time.Millisecond

func (n *Node) hasRoom(bytes uint64) bool {
	var disk unix.Statfs_t
	if err := unix.Statfs(n.config.dir(), &disk); err != nil {
		return true // the next write tells more
	}
	return disk.Bavail*uint64(disk.Bsize) >= bytes
}

// waitForRoom holds the loop while the log's disk is full; false: the node stops. The others do not
// hear from it meanwhile, so one of them leads. A write to the log that failed would end the process.
func (n *Node) waitForRoom(r *runningRaft) bool { return n.waitToSave(r, 0) }

// waitToSave also secures the space for a save of `bytes`.
func (n *Node) waitToSave(r *runningRaft, bytes int64) bool {
	why := n.mayNotWrite(r, bytes)
	if why == "" {
		return true
	}
	defer n.isWaiting(&n.logFull, "")
	look := time.NewTicker(100 * time.Millisecond)
	defer look.Stop()
	for ; why != ""; why = n.mayNotWrite(r, bytes) {
		n.isWaiting(&n.logFull, why)
		select {
		case <-n.stopc:
			return false
		case call := <-r.callc:
			call()
		case <-look.C:
		}
	}
	return true
}

// mayNotWrite says why a write to the log could fail now.
func (n *Node) mayNotWrite(r *runningRaft, bytes int64) string {
	isFull := false
	if time.Since(r.roomSeen) >= roomLook {
		if isFull = !n.hasRoom(leastRoom); !isFull {
			r.roomSeen = time.Now()
		} else if n.host.MakeRoom(n.config.dir(), 0) < leastRoom {
			return fmt.Sprintf("the disk of %s has less than %d MiB free: this node will not participate in the cluster "+
				"until more space is free", n.config.dir(),
				leastRoom>>20)
		}
	}
	err := r.log.Provide()
	if errors.Is(err, raftlog.ErrNoSegment) {
		return err.Error() + "; this node will not participate in the cluster until it can create one"
	}
	if err != nil {
		n.host.Fatal(err.Error())
	}
	if isFull && bytes != 0 && !r.log.Secure(bytes) {
		return "the disk of " + n.config.dir() + " is full: this node will not participate in the cluster until space is free"
	}
	return ""
}

// isWaiting notes why the loop or the applier waits, or that it does not (any more): clients of this
// node are told at once instead of at their deadline.
func (n *Node) isWaiting(what *string, why string) {
	n.mu.Lock()
	isNew := (*what == "") != (why == "")
	*what = why
	n.mu.Unlock()
	if isNew && why != "" {
		n.host.Log(LogError, why)
	} else if isNew {
		n.host.Log(LogInfo, "disk space is available again: this node is participating in the cluster")
	}
}
