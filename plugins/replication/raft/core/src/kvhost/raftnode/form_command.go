package raftnode

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

type formAnswer struct {
	IsFormed bool   `json:"formed"` // by this command
	Founder  string `json:"bootstrap_node,omitempty"`
	HasData  *bool  `json:"has_data,omitempty"` // the bootstrap node
}

// form founds the cluster of waiting nodes. Concurrent commands cannot make two clusters:
//
//  1. Every node must answer and list the same nodes, so all choose the same founder. It is also the
//     one that nodes with bootstrap = "new" choose by themselves.
//  2. Only the founder acts, after it has asked the others itself, and it binds its directory once.
func (n *Node) form(patience time.Duration) ([]byte, error) {
	deadline := time.Now().Add(patience)
	if n.introduce().Formation == "" {
		n.look()
	}
	others, missing := n.peerHellos()
	mine := n.introduce()
	if isInCluster(&mine, others) {
		return json.Marshal(formAnswer{})
	}
	founder, err := n.planFormation(mine, append(others, n.recentCallers()...), missing)
	if err != nil {
		return nil, &Error{codeOf(err), "no cluster was formed: " + err.Error()}
	}
	if founder != mine.NodeID {
		return n.askToForm(founder, time.Until(deadline))
	}
	if n.isSought() {
		return nil, &Error{CodeConflict, soughtText}
	}
	switch err := n.found(append(others, mine)); {
	case err == nil:
		return json.Marshal(formAnswer{true, founder, &mine.HasData})
	case codeOf(err) == CodeConflict: // A concurrent command was faster.
		return json.Marshal(formAnswer{})
	default:
		return nil, err
	}
}

// isInCluster is also true of a member that has yet to be adopted.
func isInCluster(mine *hello, others []hello) bool {
	for _, other := range others {
		for _, member := range other.Members {
			if member.RaftID == mine.RaftID && !mine.HasData {
				return true
			}
		}
	}
	return mine.Formation != ""
}

func (n *Node) planFormation(mine hello, others []hello, missing []string) (founder string, err error) {
	for _, other := range others {
		if other.Formation == "" {
			continue
		}
		advice, refused := n.judge(mine, others, missing) // It founds nothing while a peer has a cluster.
		if refused != nil {
			advice = refused.Error()
		}
		return "", &Error{CodeConflict, advice}
	}
	for _, other := range others {
		if !other.CanForm {
			return "", &Error{CodeNotSupported, other.NodeID + " runs a release without `kvctl cluster form`: upgrade it"}
		}
		if other.Nodes != mine.Nodes {
			return "", &Error{CodeConflict, fmt.Sprintf("%s is configured with the nodes %s, but %s with %s; the lists must match",
				other.NodeID, other.Nodes, mine.NodeID, mine.Nodes)}
		}
	}
	if len(missing) == 0 && len(others) > 0 && !isReachable(mine.Address) {
		missing = []string{"no peer has contacted " + mine.NodeID + " yet, so it does not know its own address"}
	}
	if len(missing) > 0 {
		return "", &Error{CodeConnectionFailed, strings.Join(missing, "; ")}
	}
	all := append([]hello{mine}, others...)
	allWait := true
	for _, h := range all {
		allWait = allWait && h.Bootstrap != "new"
	}
	for i := range all {
		if allWait || all[i].HasData {
			all[i].Bootstrap = "new"
		}
	}
	founder, why := chooseFounder(all)
	if why != "" {
		return "", &Error{CodeConflict, why}
	}
	return founder, nil
}

func (n *Node) askToForm(founder string, patience time.Duration) ([]byte, error) {
	if patience <= 0 {
		return nil, &Error{CodeDeadlineExceeded, "no cluster was formed: the peers did not answer before the deadline"}
	}
	var answer commandAnswer
	command := forwardedCommand{Name: "form", PatienceMs: patience.Milliseconds()}
	if err := n.post(founder, n.addressOf(Member{ID: founder}), commandPath, command, &answer, patience); err != nil {
		return nil, &Error{CodeOutcomeUnknown, fmt.Sprintf("%s was asked to form the cluster, but did not answer: %v", founder, err)}
	}
	if answer.Code != CodeOK {
		return nil, &Error{answer.Code, answer.Text}
	}
	return answer.Answer, nil
}
