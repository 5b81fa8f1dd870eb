package raftlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"kvhost/etcd/wal"
)

// The types of the records that etcd's wal writes.
const (
	walMetadataType = 1
	walEntryType    = 2
	walStateType    = 3
	walCrcType      = 4
	walMarkType     = 5
)

const (
	// Each record follows a length field of this size, and is padded to a multiple of it.
	lengthBytes = 8
	// etcd's wal refuses to read a longer record.
	maxRecordBytes = 10 << 20
)

var crcTable = crc32.MakeTable(crc32.Castagnoli)

// frameSize decodes a length field into the size of the record and that of its whole frame.
func frameSize(field []byte) (record, frame int64) {
	bits := binary.LittleEndian.Uint64(field)
	record = int64(bits & (1<<56 - 1))
	frame = lengthBytes + record
	if bits>>63 == 1 {
		frame += int64(bits >> 56 & 7)
	}
	return record, frame
}

// readRecord returns the next record and the size of its frame, without verifying the checksum.
// It returns io.EOF at the end of the file and at a length of zero.
func readRecord(in io.Reader) (rec wal.Record, frame int64, err error) {
	var field [lengthBytes]byte
	if _, err := io.ReadFull(in, field[:]); err != nil {
		return rec, 0, err
	}
	if field == [lengthBytes]byte{} {
		return rec, 0, io.EOF
	}
	size, frame := frameSize(field[:])
	if size > maxRecordBytes {
		return rec, 0, fmt.Errorf("a record has a length of %d bytes, but the maximum is %d", size, maxRecordBytes)
	}
	data := make([]byte, frame-lengthBytes)
	if _, err := io.ReadFull(in, data); err == io.EOF {
		return rec, 0, io.ErrUnexpectedEOF
	} else if err != nil {
		return rec, 0, err
	}
	return rec, frame, rec.Unmarshal(data[:size])
}

// checkRecord verifies a record, given the checksum of the record before it.
func checkRecord(rec *wal.Record, previous uint32) error {
	if crc := crc32.Update(previous, crcTable, rec.Data); crc != rec.Crc {
		return fmt.Errorf("checksum mismatch: computed %08x, but the record has %08x", crc, rec.Crc)
	}
	return nil
}

// appendRecord appends the frame of a record, and returns the checksum that the next record continues.
func appendRecord(out []byte, kind int64, data []byte, previous uint32) ([]byte, uint32) {
	rec := wal.Record{Type: kind, Crc: crc32.Update(previous, crcTable, data), Data: data}
	size := rec.Size()
	padding := -size & (lengthBytes - 1)
	bits := uint64(size)
	if padding != 0 {
		bits |= uint64(0x80|padding) << 56
	}
	frame := make([]byte, lengthBytes+size+padding)
	binary.LittleEndian.PutUint64(frame, bits)
	if _, err := rec.MarshalTo(frame[lengthBytes : lengthBytes+size]); err != nil {
		panic(err)
	}
	return append(out, frame...), rec.Crc
}
