package raftlog

import (
	"bytes"
	"errors"
	"io"
	"os"

	"kvhost/etcd/fileutil"
	"kvhost/etcd/raftpb"
	"kvhost/etcd/wal"
)

// A power cut can persist any subset of the sectors that were written since the last sync, and the
// others read as zeros. A sector that the disk has lost looks the same, so etcd's wal takes it for the
// end of the log. The functions here tell the two apart:
//
//  1. A save writes its entries and then at most one state record.
//  2. A save with entries is synced before anything else is written.
//  3. So an entry, a state record and any third record prove that the log was synced beyond that
//     entry. An entry and a later mark prove the same.

const sectorBytes = 512

var errSyncedBeyond = errors.New("the record is missing or corrupt, although later records show that it had been " +
	"synced to disk")

// tail is what follows the last valid record of the last segment.
type tail struct {
	offset int64
	bytes  []byte // up to the last sector that holds anything but zeros
}

func readTail(file *os.File, offset int64) (tail, error) {
	end := offset
	chunk, zeros := make([]byte, 64<<10), make([]byte, 64<<10)
	for at := offset; ; at += int64(len(chunk)) {
		count, err := file.ReadAt(chunk, at)
		if !bytes.Equal(chunk[:count], zeros[:count]) {
			end = at + int64(count)
		}
		if err == io.EOF {
			break
		}
		if err != nil {
			return tail{}, err
		}
	}
	t := tail{offset, make([]byte, end-offset)}
	_, err := file.ReadAt(t.bytes, offset)
	return t, err
}

// isIncomplete reports whether a part of the first record was never written, as opposed to changed.
func (t tail) isIncomplete() bool {
	if len(t.bytes) < lengthBytes {
		return true
	}
	size, frame := frameSize(t.bytes)
	if size > maxRecordBytes {
		return false
	}
	if size == 0 || frame > int64(len(t.bytes)) {
		return true
	}
	var zeros [sectorBytes]byte
	for from := int64(lengthBytes); from < frame; {
		to := from + sectorBytes - (t.offset+from)%sectorBytes
		if to > frame {
			to = frame
		}
		if bytes.Equal(t.bytes[from:to], zeros[:to-from]) {
			return true
		}
		from = to
	}
	return false
}

// recordAt decodes the record at a position of the tail; frame is 0 if there is none.
func (t tail) recordAt(at int64) (rec wal.Record, frame int64) {
	rest := t.bytes[at:]
	// Every record begins with the tag of its type, the type, and the tag of its checksum.
	if len(rest) < 2*lengthBytes || rest[lengthBytes] != 0x08 || rest[lengthBytes+2] != 0x10 {
		return rec, 0
	}
	rec, frame, err := readRecord(bytes.NewReader(rest))
	if err != nil {
		return rec, 0
	}
	return rec, frame
}

// chainAt returns the records from a position on whose checksums continue each other, and their end.
func (t tail) chainAt(at int64) (chain []wal.Record, end int64) {
	for {
		rec, frame := t.recordAt(at)
		if frame == 0 || len(chain) > 0 && checkRecord(&rec, chain[len(chain)-1].Crc) != nil {
			return chain, at
		}
		chain = append(chain, rec)
		at += frame
	}
}

// provesSync applies rule 3. A value may itself contain log records, so only an entry that can
// continue this log counts: one above `commit` that the bytes in between can reach from `last`.
func (t tail) provesSync(commit, last uint64) bool {
	hasEntry, hasState := false, false
	for at := int64(0); at < int64(len(t.bytes)); {
		chain, end := t.chainAt(at)
		if len(chain) < 2 {
			at += lengthBytes
			continue
		}
		for _, rec := range chain {
			var e raftpb.Entry
			switch {
			case hasState, hasEntry && rec.Type == walMarkType:
				return true
			case rec.Type == walStateType:
				hasState = hasEntry
			case rec.Type == walEntryType && e.Unmarshal(rec.Data) == nil:
				hasEntry = hasEntry || e.Index > commit && e.Index <= last+uint64(end)/(2*lengthBytes)
			}
		}
		at = end
	}
	return false
}

// cutTail zeroes a segment from an offset on, and makes all of it durable: after a crash of the
// process, what was read may have been in the page cache only.
func cutTail(path string, offset int64) error {
	file, err := fileutil.TryLockFile(path, os.O_RDWR, fileutil.PrivateFileMode)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.Seek(offset, io.SeekStart); err != nil {
		return err
	}
	if err := fileutil.ZeroToEnd(file.File); err != nil {
		return err
	}
	return fileutil.Fsync(file.File)
}
