package raftnode

// joinRefusal returns why the node must not join a cluster, or "". Joining replaces a node's data,
// which may be the only copy. The host would refuse the snapshot, but by then the node would be a
// member that can never catch up.
func (h *hello) joinRefusal() string {
	switch {
	case h.IsSeed:
		return h.NodeID + " was restored or recovered as the seed of a new cluster, and joining would " +
			"replace its data; empty its data directory first"
	case h.HasData:
		return foreignDataRefusal(h.NodeID)
	}
	return ""
}

func foreignDataRefusal(node string) string {
	return node + " holds data from outside this cluster, and joining would replace it. To join without that data, " +
		"restart " + node + " with its data directory moved aside. Only to give up the cluster's data for it, move the other " +
		"nodes' directories aside instead, and run `kvctl cluster form`"
}

func waitingHolderAdvice(node string) string {
	return node + " holds data but has bootstrap = \"existing\". To form the cluster from that data, " +
		"run `kvctl cluster form`, or restart " + node +
		" with bootstrap = \"new\". To do without that data, restart it with its data directory moved aside"
}
