package raftnode

import (
	"fmt"
	"net/http"
	"sort"
	"strings"
	"time"

	"kvhost/etcd/wal"
)

// How often peers are asked who they are.
const (
	lookWhileForming = 200 * time.Millisecond
	lookAfterwards   = time.Second
)

const removedText = "this node was removed from the cluster. To rejoin, restart it with an empty data directory, " +
	"and run `kvctl cluster add`"

const soughtText = "members of an existing cluster are contacting this node, so it will not form a new one"

// A cluster is formed once, by one node, the founder: a seed, or the only one that holds data,
// or else the one with the smallest id among those with bootstrap = "new". It waits until all its
// peers have told their raft ids, writes the first configuration into its log, and has the others adopt
// the formation. They begin empty and take the founder's state as a snapshot.
//
// adoption is what a member sends to a node that is in the configuration and does not know it.
type adoption struct {
	ClusterID string   `json:"cluster_id"`
	Formation string   `json:"formation"`
	Members   []Member `json:"members"`
}

// firstLook finds out at start what would make taking part unsafe.
func (n *Node) firstLook() error {
	n.look()
	return n.tryToForm(nil)
}

// watchPeers keeps in touch with the peers: to form the cluster, to bring new members in, to know who
// answers.
func (n *Node) watchPeers() {
	for {
		n.mu.Lock()
		formed := n.formed
		n.mu.Unlock()
		pause := lookWhileForming
		if formed {
			pause = lookAfterwards
			n.heedHost()
			for address, node := range n.targets() {
				n.lookSoon(address, node)
			}
		} else {
			n.look()
			n.judged(n.tryToForm(n.recentCallers()))
		}
		n.bringIn()
		select {
		case <-n.stopc:
			return
		case <-time.After(pause):
		}
	}
}

// refuse lets the node answer every request with this message from now on.
func (n *Node) refuse(why string) {
	n.mu.Lock()
	isNew := n.refusal == nil || n.refusal.Text != why
	n.refusal, n.isRefusalFinal = &Error{CodeNoQuorum, why}, true
	n.mu.Unlock()
	if isNew {
		n.host.Log(LogError, why)
	}
}

// learnOfRemoval ends the service of this node, also after a restart: its own log may never hold the change.
func (n *Node) learnOfRemoval() {
	n.mu.Lock()
	isNew := !n.isRemoved
	n.isRemoved = true
	n.mu.Unlock()
	if isNew {
		n.refuse(removedText)
		n.goRun("removal", func() { n.updateIdentity(func(i *identity) { i.IsRemoved = true }) })
	}
}

// judged keeps what speaks against taking part, until the next look finds it gone. Once the cluster is
// formed, or has taken this node in, it says nothing any more.
func (n *Node) judged(err error) {
	var refusal *Error
	if err != nil {
		refusal = &Error{CodeNoQuorum, err.Error()}
		if codeOf(err) == CodeNoSpace {
			refusal.Code = CodeNoSpace
		}
	}
	n.mu.Lock()
	if n.formed {
		n.mu.Unlock()
		return
	}
	isNew := refusal != nil && (n.refusal == nil || *n.refusal != *refusal)
	n.refusal = refusal
	n.mu.Unlock()
	if isNew {
		n.host.Log(LogError, refusal.Text)
	}
}

// unfit says why nothing can be done yet, or any more.
func (n *Node) unfit() (int, string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.unfitLocked()
}

func (n *Node) unfitLocked() (int, string) {
	if n.refusal != nil {
		return n.refusal.Code, n.refusal.Text
	}
	if n.fault.haltsApplier() {
		return n.fault.refusal()
	}
	if why := n.missingKeys.ofApply(); why != "" {
		return CodeKeyMissing, why
	}
	if n.logFull != "" {
		return CodeNoSpace, n.logFull
	}
	if n.stateFull != "" {
		return CodeNoSpace, n.stateFull
	}
	if n.formed {
		return CodeOK, ""
	}
	why := n.lastProblem
	if why == "" {
		why = "waiting for peers"
	}
	return CodeStarting, "the cluster is not formed yet: " + why
}

// tryToForm looks at what the peers and `callers` said. An error means that this node must not take part.
func (n *Node) tryToForm(callers []hello) error {
	if isBound, err := n.startBound(); isBound {
		return err
	}
	mine := n.introduce()
	n.mu.Lock()
	if n.formed {
		n.mu.Unlock()
		return nil
	}
	n.mu.Unlock()
	others, missing := n.peerHellos()
	waits, err := n.judge(mine, append(others, callers...), missing)
	n.mu.Lock()
	isNew := waits != n.lastProblem
	n.lastProblem = waits
	n.mu.Unlock()
	if isNew && waits != "" {
		n.host.Log(LogInfo, "the cluster is not formed yet: "+waits)
	}
	return err
}

// peerHellos returns the last hellos of the configured peers, and why the others have none.
func (n *Node) peerHellos() (others []hello, missing []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.config.Peers {
		view := n.hellos[p.Address]
		switch {
		case view == nil || view.hello == nil && view.problem == "":
			missing = append(missing, p.ID+" at "+p.Address+" has not responded yet")
		case view.hello == nil:
			missing = append(missing, view.problem)
		default:
			others = append(others, *view.hello)
		}
	}
	return others, missing
}

func (n *Node) judge(mine hello, others []hello, missing []string) (waits string, refused error) {
	if advice := staleMemberAdvice(others); advice != "" && !mine.HasData {
		return advice, nil
	}
	// Not everybody knows of a removal yet; who does is right.
	removed := map[string]bool{}
	for _, other := range others {
		for _, id := range other.Removed {
			removed[id] = true
		}
	}
	for _, other := range others {
		if other.Formation == "" {
			continue
		}
		if n.host.Facts().IsRejoining {
			return "waiting for the leader to replace this member", nil
		}
		if mine.IsSeed {
			return fmt.Sprintf("this node was restored or recovered to start a new cluster, but %s still holds the "+
				"data of cluster %q. If that cluster still works, replace this node. If that cluster is lost, "+
				"start %s with an empty data directory", other.NodeID, mine.ClusterID, other.NodeID), nil
		}
		if mine.HasData {
			return foreignDataRefusal(mine.NodeID), nil
		}
		for _, member := range other.Members {
			if member.ID != mine.NodeID || removed[member.RaftID] {
				continue
			}
			if member.RaftID == mine.RaftID {
				return "the cluster already exists; " + other.NodeID + " is about to add this node", nil
			}
			return "refused", lostData(&mine, member.RaftID, &other)
		}
		if removed[mine.RaftID] {
			return "refused", &Error{CodeConfigError, "this node was removed from the cluster: empty its data directory and add it again"}
		}
		return fmt.Sprintf("cluster %q exists, but this node is not a member (a standby needs --learner); on one of its nodes, run: kvctl cluster add %s --address %s", mine.ClusterID,
			shellWord(mine.NodeID), shellWord(mine.Address)), nil
	}
	if mine.Bootstrap != "new" && mine.HasData {
		return waitingHolderAdvice(mine.NodeID), nil
	}
	if mine.Bootstrap != "new" {
		return "bootstrap = \"existing\": waiting to be added to a cluster; to form a new cluster instead, start all its nodes " +
			"and run `kvctl cluster form`", nil
	}
	if len(missing) > 0 {
		sort.Strings(missing)
		if mine.IsSeed {
			missing = append(missing, "start each peer with an empty data directory, or remove it from the peers option and restart this node")
		}
		return strings.Join(missing, "; "), nil
	}
	all := append([]hello{mine}, others...)
	for _, other := range others {
		if other.Nodes != mine.Nodes && !mine.IsSeed {
			return fmt.Sprintf("%s is configured with the nodes %s, but this node is configured with %s; the lists must match", other.NodeID, other.Nodes, mine.Nodes), nil
		}
	}
	if len(others) > 0 && !isReachable(mine.Address) {
		return "waiting to learn this node's own address from a peer", nil
	}
	founder, why := chooseFounder(all)
	if why != "" {
		return why, nil
	}
	if founder != mine.NodeID {
		return "waiting for the bootstrap node " + founder + " to form it", nil
	}
	if n.isSought() {
		return soughtText, nil
	}
	return "", n.found(all)
}

// lostData is the error of a node that `witness` knows with another data directory.
func lostData(mine *hello, known string, witness *hello) error {
	advice := fmt.Sprintf("`kvctl cluster replace %s --address HOST:PORT` on a running node, and start this node "+
		"with an empty data directory when that command waits for it", shellWord(mine.NodeID))
	for _, member := range witness.Members {
		if member.RaftID == known && member.StaysLearner {
			advice = fmt.Sprintf("`kvctl cluster remove %s` on a running node, start this node with an empty data "+
				"directory, and add it again with --learner", shellWord(mine.NodeID))
		}
	}
	if witness.isKnownToBeLed() {
		advice = "Run " + advice
	} else {
		advice = fmt.Sprintf("If you are restoring or recovering the cluster on another node, restart %s with its data "+
			"directory moved aside, and start this node again. If a majority of the members still have their data, start "+
			"them, run %s. Otherwise stop a remaining member, and run `kvctl cluster recover` on it", witness.NodeID, advice)
	}
	return &Error{CodeConfigError, fmt.Sprintf("the data of %s was lost or replaced, including its votes and "+
		"acknowledged writes (cluster %q knows it as member %s, but this data directory belongs to member %s). %s",
		mine.NodeID, mine.ClusterID, known, mine.RaftID, advice)}
}

// shellWord quotes an argument of a suggested command, unless a shell would leave it unchanged.
func shellWord(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,"
	if text != "" && strings.Trim(text, plain) == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// refuseSecondCluster ends what a node has begun that lost its data, had nobody to ask and formed a cluster
// of its own, while members of the first one still look for it.
func (n *Node) refuseSecondCluster(mine, caller *hello) {
	// The operator has chosen a seed's data over that of the caller.
	if !mine.isRivalOf(caller) || mine.isFromSeed() {
		return
	}
	// Several have agreed on the new cluster: then it is the caller who comes from the past.
	if len(mine.Members) != 1 {
		return
	}
	for _, member := range caller.Members {
		if member.ID == mine.NodeID && member.RaftID != mine.RaftID {
			n.refuse(lostData(mine, member.RaftID, caller).Error())
		}
	}
}

func chooseFounder(all []hello) (founder, why string) {
	var candidates, holders, seeds []string
	holderMayForm := false
	for _, h := range all {
		if h.IsSeed {
			seeds = append(seeds, h.NodeID)
		}
		if h.Bootstrap == "new" {
			candidates = append(candidates, h.NodeID)
		}
		if h.HasData {
			holders = append(holders, h.NodeID)
			holderMayForm = h.Bootstrap == "new"
		}
	}
	sort.Strings(candidates)
	sort.Strings(holders)
	if len(seeds) > 1 {
		sort.Strings(seeds)
		return "", strings.Join(seeds, " and ") + " were each restored or recovered as the seed of a new cluster: keep one, and " +
			"empty the data directories of the others"
	}
	if len(holders) > 1 && len(seeds) == 1 {
		return "", "only " + seeds[0] + ", the seed of the new cluster, may hold data, but " + strings.Join(holders, " and ") +
			" already hold data; empty the data directory of every node except " + seeds[0]
	}
	if len(holders) > 1 {
		return "", strings.Join(holders, " and ") + " already hold data: choose the node whose data the cluster should keep, " +
			"such as the former leader, and restart the others with their data directories moved aside"
	}
	if len(holders) == 1 && !holderMayForm {
		return "", waitingHolderAdvice(holders[0])
	}
	if len(holders) == 1 {
		return holders[0], ""
	}
	return candidates[0], ""
}

// found makes this node the first of a new cluster.
func (n *Node) found(all []hello) error {
	members := make([]Member, 0, len(all))
	for _, h := range all {
		members = append(members, Member{ID: h.NodeID, RaftID: h.RaftID, Address: h.Address, Advertise: h.Advertise})
	}
	n.host.Log(LogInfo, fmt.Sprintf("forming cluster %q with %s", n.config.ClusterID, countText(len(members), "node")))
	formation := randomName()
	if n.host.Facts().IsSeed {
		formation = seedPrefix + formation
	}
	return n.belong(adoption{ClusterID: n.config.ClusterID, Formation: formation, Members: members}, true)
}

// belong binds this data directory to a formation, for good, and starts raft.
func (n *Node) belong(to adoption, founder bool) error {
	n.identityMu.Lock()
	defer n.identityMu.Unlock()
	if n.identity.Formation == to.Formation {
		return nil
	}
	if n.identity.Formation != "" {
		return &Error{CodeConflict, "this node already belongs to another cluster with the same cluster_id"}
	}
	next := *n.identity
	next.Formation, next.Members, next.Founder = to.Formation, to.Members, founder
	if err := next.save(n.config.dir()); err != nil {
		return err
	}
	*n.identity = next
	return n.startRaft()
}

// startBound starts raft where an earlier attempt has bound this directory to a formation and then failed.
func (n *Node) startBound() (isBound bool, err error) {
	n.identityMu.Lock()
	defer n.identityMu.Unlock()
	if n.identity.Formation == "" {
		return false, nil
	}
	n.mu.Lock()
	formed := n.formed
	n.mu.Unlock()
	if formed {
		return true, nil
	}
	return true, n.startRaft()
}

func (n *Node) serveAdopt(w http.ResponseWriter, r *http.Request) {
	var to adoption
	if !readJSON(w, r, &to) {
		return
	}
	mine := n.introduce()
	isMember := false
	for _, member := range to.Members {
		isMember = isMember || member.RaftID == mine.RaftID
	}
	if to.ClusterID != mine.ClusterID || to.Formation == "" || !isMember {
		http.Error(w, "the request is addressed to a different node", http.StatusConflict)
		return
	}
	if why := mine.joinRefusal(); why != "" {
		http.Error(w, why, http.StatusConflict)
		return
	}
	// A new log takes two segments at once.
	if !n.hasRoom(leastRoom + 2*uint64(*wal.SegmentSizeBytes)) {
		http.Error(w, "the disk of "+mine.NodeID+" has too little free space for a raft log", http.StatusInsufficientStorage)
		return
	}
	if err := n.belong(to, false); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		if code := codeOf(err); code != CodeConflict && code != CodeNoSpace {
			n.host.Fatal("joining the cluster failed: " + err.Error())
		}
		return
	}
	n.host.Log(LogInfo, fmt.Sprintf("joining cluster %q with %s", to.ClusterID, countText(len(to.Members), "node")))
	writeJSON(w, n.introduce())
}

// bringIn has members adopt the formation that do not know it, and learns what others know of this
// node.
func (n *Node) bringIn() {
	mine := n.introduce()
	n.mu.Lock()
	members := n.conf.members
	fresh := map[string]string{} // address to name
	removed := false
	for id, member := range members.Members {
		if view := n.hellos[n.addressOf(member)]; view != nil && view.hello != nil {
			if view.hello.Formation == "" && view.hello.RaftID == raftIDText(id) {
				fresh[n.addressOf(member)] = member.ID
			}
			for _, gone := range view.hello.Removed {
				removed = removed || gone == mine.RaftID
			}
		}
	}
	n.mu.Unlock()
	if removed {
		n.learnOfRemoval()
	}
	for address, node := range fresh {
		var answer hello
		err := n.post(node, address, adoptPath, adoption{ClusterID: mine.ClusterID, Formation: mine.Formation, Members: members.list()},
			&answer, helloPatience)
		if err != nil {
			n.host.Log(LogWarning, fmt.Sprintf("the new member at %s has not joined: %v", address, err))
		}
	}
}

// countText returns "1 node" or "2 nodes".
func countText(count int, singular string) string {
	if count == 1 {
		return "1 " + singular
	}
	return fmt.Sprintf("%d %ss", count, singular)
}
