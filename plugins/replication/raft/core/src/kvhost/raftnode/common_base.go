package raftnode

import (
	"fmt"
	"strconv"
	"strings"

	"kvhost/etcd/raft"
)

// Base says that all members hold the same state, so that each can found the cluster by itself.
//
//  1. The formation and all births derive from the incarnation, so every member computes the same
//     raft ids without a message.
//  2. Only a directory that holds the state is offered the base. An emptied one gets a random birth,
//     and so cannot pass for the member that has voted.
//  3. The log begins after index 1, so a node that joins later needs a snapshot.
type Base struct {
	Incarnation uint64   `json:"incarnation"`
	Leader      string   `json:"leader"`
	Members     []string `json:"members"`
}

const basePrefix = "base-"

func (b *Base) formation() string { return fmt.Sprintf("%s%016x", basePrefix, b.Incarnation) }

// baseIncarnation returns 0 unless the cluster was formed from a common base.
func (i *identity) baseIncarnation() uint64 {
	if !strings.HasPrefix(i.Formation, basePrefix) {
		return 0
	}
	incarnation, _ := strconv.ParseUint(i.Formation[len(basePrefix):], 16, 64)
	return incarnation
}

// adoptBase binds the data directory to the base's cluster, unless an earlier start has done so.
func (n *Node) adoptBase() error {
	c, formation := &n.config, n.base.formation()
	stored, err := readIdentity(c.dir(), n.host.Applied())
	switch {
	case err != nil:
		return err
	case stored != nil && stored.Formation == formation:
		return nil
	case stored != nil && stored.Formation != "":
		return &Error{CodeConflict, "cannot change the strategy to raft: " + c.dir() + " holds the log of another cluster"}
	}
	born := identity{ClusterID: c.ClusterID, NodeID: c.NodeID, Birth: formation, Formation: formation, Founder: true}
	for _, id := range n.base.Members {
		member := Member{ID: id, RaftID: raftIDText(hash64(c.ClusterID, id, born.Birth))}
		if id == c.NodeID {
			member.Address, member.Advertise = n.peerAddress(), c.Advertise
		} else if member.Address = n.addressOf(member); member.Address == "" {
			return &Error{CodeConfigError, fmt.Sprintf("peers: %q is a member of the cluster, but is not listed", id)}
		}
		born.Members = append(born.Members, member)
	}
	n.host.Log(LogInfo, fmt.Sprintf("forming cluster %q from the common state of %s", c.ClusterID, countText(len(born.Members), "node")))
	return born.save(c.dir())
}

// campaignForBase saves the clients an election timeout. The leader of the base repeats the pre-vote,
// which disturbs nobody, until a majority has started.
func (n *Node) campaignForBase(r *runningRaft) {
	if n.base == nil || n.base.Leader != n.config.NodeID {
		return
	}
	if status := r.node.BasicStatus(); status.Term == 1 && status.Lead == raft.None {
		_ = r.node.Campaign() // After a failure, the next tick tries again.
	}
}
