package raftnode

import (
	"strings"
	"testing"
)

func TestSuggestedCommandsCanBePasted(t *testing.T) {
	for _, c := range []struct{ id, address, quotedID, quotedAddress string }{
		{"node2", "db-2.example:1", "node2", "db-2.example:1"},
		{"it's $me", "[::1]:1", `'it'\''s $me'`, "'[::1]:1'"},
	} {
		mine := hello{ClusterID: "c", NodeID: c.id, RaftID: "new", Address: c.address}
		member := hello{NodeID: "node1", Formation: "f", Members: []Member{{ID: "node1", RaftID: "1"}}}
		advice, _ := (&Node{host: &guardedHost{Host: &budgetHost{}}}).judge(mine, []hello{member}, nil)
		if !strings.HasSuffix(advice, "cluster add "+c.quotedID+" --address "+c.quotedAddress) {
			t.Error(advice)
		}
		if err := lostData(&mine, "old", &hello{}); !strings.Contains(err.Error(), "replace "+c.quotedID+" --address") {
			t.Error(err)
		}
	}
}

// A node that was removed and emptied comes back before all others know of the removal.
func TestWhoLagsBehindDoesNotKeepAReplacedNodeOut(t *testing.T) {
	mine := hello{ClusterID: "c", NodeID: "node2", RaftID: "new"}
	lagging := hello{NodeID: "node3", Formation: "f", Members: []Member{{ID: "node2", RaftID: "old"}, {ID: "node3", RaftID: "3"}}}
	leader := hello{NodeID: "node1", Formation: "f", Members: []Member{{ID: "node3", RaftID: "3"}}, Removed: []string{"old"}}
	for _, others := range [][]hello{{lagging, leader}, {leader, lagging}} {
		if waits, refused := (&Node{host: &guardedHost{Host: &budgetHost{}}}).judge(mine, others, nil); refused != nil || waits == "" {
			t.Fatalf("it waits for %q and is refused by %v", waits, refused)
		}
	}
	if _, refused := (&Node{host: &guardedHost{Host: &budgetHost{}}}).judge(mine, []hello{lagging}, nil); refused == nil {
		t.Fatal("a node that lost its data is let in under its old id")
	}
}
