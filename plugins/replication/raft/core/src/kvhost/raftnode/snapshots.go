package raftnode

import (
	"encoding/json"
	"hash/crc32"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	snapshotOfferPath = ownPrefix + "snapshot-offer" // the leader's first word
	snapshotPath      = ownPrefix + "snapshot"       // pieces of a file
	snapshotDonePath  = ownPrefix + "snapshot-done"  // the receiver's last word
	pieceBytes        = 256 << 10
	// Between an offer that was not taken and the next.
	retryPause = time.Second
	// How often a receiver takes up a broken connection again, with a pause between.
	transferRetries = 20
	// A connection that brings nothing for so long is broken, though nobody says so.
	piecePatience = 5 * time.Second
	// A receiver whose sender was silent for so long takes another's offer; a receiver that was silent for so
	// long is told of its offer again.
	stalledAfter = 2 * time.Second
	// So many installs that the disk spoils one after the other are its fault, not a block's.
	mostSpoiled = 3
)

// A receiver that gives no sign for so long has gone. Tests are less patient.
var transferPatience = 30 * time.Second

var pieceCRC = crc32.MakeTable(crc32.Castagnoli)

// offer of a snapshot: raft's message about it, and where the files of the state are to be had.
type offer struct {
	Message     []byte          `json:"message"`
	Members     json.RawMessage `json:"members"`
	Transfer    uint64          `json:"transfer"`
	Incarnation uint64          `json:"incarnation"`
	Manifest    json.RawMessage `json:"manifest"`
	// The receiver has asked for it. The sender need not lead, so raft does not see the message.
	IsRebuild bool `json:"rebuild,omitempty"`
}

// snapshots sends checkpoints to nodes that the log cannot bring up to date, and installs those that
// come. The sender offers raft's own message and the files' list; the receiver fetches the files at its
// own pace, goes on where a connection broke, installs, and only then shows raft the message.
type snapshots struct {
	n *Node
	r *runningRaft

	mu        sync.Mutex
	transfers map[uint64]*transfer // by receiver
	catching  map[uint64]*follower // those that go on from a snapshot
	receiving *incoming            // nil: nothing
	spoiled   int                  // installs in a row that failed by the disk; of whoever installs
	backoff   installBackoff
	requests  map[uint64]uint64 // the last attempt to rebuild, by receiver
	failures  map[uint64]string // why the last transfer failed, by receiver
	limiter   *rate.Limiter
	piece     int // bytes
}

// installBackoff delays the next transfer from a member whose last snapshot was corrupt or needed a missing key.
type installBackoff struct {
	sender uint64
	why    string
	pause  time.Duration
	until  time.Time
}

func (b *installBackoff) extend(sender uint64, why string, limit time.Duration) {
	if b.sender != sender {
		*b = installBackoff{sender: sender, pause: retryPause}
	}
	if b.pause < limit {
		b.pause *= 2
	}
	b.why, b.until = why, time.Now().Add(b.pause)
}

func newSnapshots(n *Node, r *runningRaft) *snapshots {
	s := &snapshots{n: n, r: r, transfers: map[uint64]*transfer{}, catching: map[uint64]*follower{},
		requests: map[uint64]uint64{}, failures: map[uint64]string{}, limiter: rate.NewLimiter(rate.Inf, 0), piece: pieceBytes}
	if limit := n.config.SnapshotRate; limit > 0 {
		// However low the rate, a piece comes before the receiver loses patience.
		if limit < 4*pieceBytes {
			s.piece = int(limit/4) + 1
		}
		s.limiter = rate.NewLimiter(rate.Limit(limit), pieceBytes*4)
	}
	return s
}
