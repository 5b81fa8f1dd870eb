package raftnode

import (
	"fmt"
	"sort"
	"strings"
	"time"
)

// This file handles a recovery or restore whose old cluster still has running members.
//
// A rival is a node of a separately formed cluster with the same cluster_id. The two sides reject
// each other, and report each other so that `kvctl doctor` can show whether both accept writes.

// seedPrefix begins the formation of a cluster that the operator has started from a seed. The
// formation is durable and travels in every hello, and older releases treat it as opaque.
const seedPrefix = "seed-"

// rivalHeader accompanies the refusal of a rival's hello. Its value is "true" if the refusing node
// has a leader.
const rivalHeader = "X-Kvhost-Rival-Has-Leader"

type rival struct {
	ID        string `json:"id"`
	HasLeader *bool  `json:"has_leader,omitempty"` // nil if its release does not say
	at        time.Time
}

func (h *hello) isFromSeed() bool { return strings.HasPrefix(h.Formation, seedPrefix) }

func (h *hello) isKnownToBeLed() bool { return h.HasLeader != nil && *h.HasLeader }

func (h *hello) isRivalOf(other *hello) bool {
	return h.ClusterID == other.ClusterID && h.Formation != "" && other.Formation != "" && h.Formation != other.Formation
}

func (n *Node) noteRival(node string, hasLeader *bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, isKnown := n.rivals[node]; isKnown || len(n.recentRivals()) < maxUnlisted {
		n.rivals[node] = rival{node, hasLeader, time.Now()}
	}
}

func (n *Node) forgetRival(node string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.rivals, node)
}

// recentRivals also forgets the others. The caller holds n.mu.
func (n *Node) recentRivals() (all []rival) {
	for node, one := range n.rivals {
		if time.Since(one.at) > callerPatience {
			delete(n.rivals, node)
		} else {
			all = append(all, one)
		}
	}
	sort.Slice(all, func(i, j int) bool { return all[i].ID < all[j].ID })
	return all
}

// rivalText is logged on both sides, so it names both nodes. Neither can know which cluster is newer.
func rivalText(mine, other *hello) string {
	return fmt.Sprintf("%s belongs to a separately formed cluster that is also named %q (instance %s, while %s has "+
		"instance %s): decide whose data to keep, which after a recovery is the recovered node's, and restart the "+
		"other cluster's nodes with their data directories moved aside",
		other.NodeID, mine.ClusterID, other.Formation, mine.NodeID, mine.Formation)
}

// staleMemberAdvice is for an empty node that hears from both a seed and a member of the cluster
// that the seed succeeds. That member's opinion of the node does not count. It returns "" otherwise.
func staleMemberAdvice(others []hello) string {
	for _, seed := range others {
		for _, stale := range others {
			isNewer := seed.IsSeed || seed.isFromSeed() && !stale.isFromSeed()
			if isNewer && stale.Formation != "" && !stale.isKnownToBeLed() {
				return fmt.Sprintf("%s has restored or recovered data, but %s holds the data of another cluster. To keep "+
					"the data of %s, restart %s with its data directory moved aside", seed.NodeID, stale.NodeID,
					seed.NodeID, stale.NodeID)
			}
		}
	}
	return ""
}
