package raftlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"kvhost/etcd/raftpb"
)

// syncPoint is a lower bound on what the log holds durably. It reveals a loss that leaves no later
// record behind: a segment that was truncated or removed, or lost sectors at the very end.
//
// The file DIR/synced is overwritten after each save, and the save does not sync it. Its values only
// grow, so any version that survives a power cut is true. A file that is missing or invalid proves
// nothing, and is ignored.
type syncPoint struct {
	term, vote         uint64
	commit, commitTerm uint64
}

const (
	syncPointFormat = 1
	syncPointBytes  = 40
)

func syncPointPath(dir string) string { return filepath.Join(dir, "synced") }

// encode lets the checksum cover the log's metadata, so that the file is valid for one log only.
func (p syncPoint) encode(metadata []byte) (data [syncPointBytes]byte) {
	binary.LittleEndian.PutUint32(data[0:], syncPointFormat)
	for i, value := range [...]uint64{p.term, p.vote, p.commit, p.commitTerm} {
		binary.LittleEndian.PutUint64(data[4+8*i:], value)
	}
	crc := crc32.Update(crc32.Checksum(metadata, crcTable), crcTable, data[:36])
	binary.LittleEndian.PutUint32(data[36:], crc)
	return data
}

func readSyncPoint(dir string, metadata []byte) (syncPoint, error) {
	data, err := os.ReadFile(syncPointPath(dir))
	if err != nil && !os.IsNotExist(err) {
		return syncPoint{}, err
	}
	if len(data) < syncPointBytes {
		return syncPoint{}, nil
	}
	field := func(i int) uint64 { return binary.LittleEndian.Uint64(data[4+8*i:]) }
	p := syncPoint{field(0), field(1), field(2), field(3)}
	if p.encode(metadata) != *(*[syncPointBytes]byte)(data) {
		return syncPoint{}, nil
	}
	return p, nil
}

// check fails if a log that was read back has less than the point.
func (p syncPoint) check(hard raftpb.HardState, last uint64, terms *termRuns) error {
	if p.commit > last {
		return fmt.Errorf("entries are missing: the log ends at entry %d, but entry %d had been synced to disk", last, p.commit)
	}
	if term := terms.at(p.commit); term != 0 && p.commitTerm != 0 && term != p.commitTerm {
		return fmt.Errorf("entry %d has term %d, but it had been synced to disk with term %d", p.commit, term, p.commitTerm)
	}
	if p.term > hard.Term || p.term == hard.Term && p.vote != 0 && p.vote != hard.Vote {
		return fmt.Errorf("the log ends in term %d, but a later vote or term (term %d) had been synced to disk",
			hard.Term, p.term)
	}
	return nil
}

// noteSynced records the state that was saved last. Its term and vote, and the entries up to its
// commit index, are durable even if the state record itself is not.
func (l *Log) noteSynced() {
	data := syncPoint{l.hard.Term, l.hard.Vote, l.hard.Commit, l.terms.at(l.hard.Commit)}.encode(l.metadata)
	// After a failure the file holds an older point, which is still true.
	_, _ = l.syncPoint.WriteAt(data[:], 0)
}
