// The second record of DIR/synced: the number of the newest segment. The sync point covers only
// committed entries, so it does not reveal the loss of a segment whose entries this node has
// acknowledged without learning that they are committed.
//
// Threads: the caller of Save.
// Errors:  a failure to write the record leaves an older one, which is still true.

package raftlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

const (
	newestSegmentOffset = syncPointBytes
	newestSegmentBytes  = 12
)

func encodeNewestSegment(seq uint64, metadata []byte) (data [newestSegmentBytes]byte) {
	binary.LittleEndian.PutUint64(data[:], seq)
	binary.LittleEndian.PutUint32(data[8:], crc32.Update(crc32.Checksum(metadata, crcTable), crcTable, data[:8]))
	return data
}

// checkNewestSegment fails if the record names a segment after the one with the number last. A
// record that is missing or invalid proves nothing.
func checkNewestSegment(dir string, metadata []byte, last uint64) error {
	data, err := os.ReadFile(syncPointPath(dir))
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	if len(data) < newestSegmentOffset+newestSegmentBytes {
		return nil
	}
	record := *(*[newestSegmentBytes]byte)(data[newestSegmentOffset:])
	if seq := binary.LittleEndian.Uint64(record[:]); seq > last && record == encodeNewestSegment(seq, metadata) {
		return fmt.Errorf("its newest segment, %016x-*.wal, is missing", seq)
	}
	return nil
}

// noteCut records the segment that the last save has begun, if it has begun one. etcd's wal names
// a segment after its first index, so this costs one stat and no listing.
func (l *Log) noteCut() {
	name := fmt.Sprintf("%016x-%016x.wal", l.newestSegment+1, l.last+1)
	if _, err := os.Stat(filepath.Join(walDir(l.dir), name)); err == nil {
		l.recordSegment(l.newestSegment + 1)
	}
}

// noteNewestSegment records the newest segment, whatever its name is.
func (l *Log) noteNewestSegment() {
	if segments, err := listSegments(walDir(l.dir)); err == nil && len(segments) > 0 {
		l.recordSegment(segments[len(segments)-1].seq)
	}
}

// recordSegment requires that the segment's name is durable.
func (l *Log) recordSegment(seq uint64) {
	if seq <= l.newestSegment {
		return
	}
	l.newestSegment = seq
	data := encodeNewestSegment(seq, l.metadata)
	if _, err := l.syncPoint.WriteAt(data[:], newestSegmentOffset); err == nil {
		_ = l.syncPoint.Sync()
	}
}
