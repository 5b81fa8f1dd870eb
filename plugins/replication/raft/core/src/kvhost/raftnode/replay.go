package raftnode

import (
	"path/filepath"
	"strings"

	"kvhost/raftlog"

	"go.uber.org/zap"
)

// Replay checks the raft files of a stopped node without changing them, and applies the entries above
// the state's position, whether committed or not. It applies what is readable before it reports
// corruption. It calls only Applied and Apply of the host.
func Replay(dataDir string, host Host) error {
	dir, at := filepath.Join(dataDir, "raft"), host.Applied()
	i, fault := readIdentity(dir, at)
	switch {
	case fault == nil && (i == nil || !i.HasLog):
		return nil // a start would create the log
	case !raftlog.Exists(dir) && fault == nil:
		return missingLog(dir, i)
	case !raftlog.Exists(dir):
		return fault
	}
	log, metadata, err := raftlog.Inspect(dir, raftlog.Options{Logger: zap.NewNop()})
	defer log.Close()
	log.GiveUp() // a read must fail rather than wait for a file descriptor
	if fault == nil && err != nil {
		fault = failedLog(err)
	} else if fault == nil {
		fault = i.checkOwns(dir, metadata)
	}
	// The log names its own formation, so its entries are of use without member.json.
	names := strings.Split(string(metadata), "\x00")
	if len(names) != 3 || i != nil && i.Formation != names[1] {
		return fault
	}
	if i == nil {
		i = &identity{Formation: names[1], Founder: at.Index == 0}
	}
	index, isFounding, err := firstApplied(dir, at, i, log)
	if err != nil && fault != nil {
		return fault
	}
	if err == nil && isFounding {
		err = applyFounding(host, i)
	}
	if err == nil && (isFounding || continues(log, index, at.Term)) {
		err = replayAfter(index, log, i.incarnation(), host)
	}
	if err != nil {
		return err
	}
	return fault
}

// continues is false if a snapshot has put the state on another history than the log's.
func continues(log *raftlog.Log, index, term uint64) bool {
	logged, err := log.Term(index)
	return err == nil && (logged == term || logged == 0)
}

func replayAfter(index uint64, log *raftlog.Log, incarnation uint64, host Host) error {
	var parts assembler
	last, _ := log.LastIndex()
	for next := index + 1; next <= last; {
		entries, err := log.Entries(next, last+1, applyBytes)
		if err != nil {
			return failedLog(err)
		}
		if err := checkFormats(entries); err != nil {
			return err
		}
		next += uint64(len(entries))
		var run []ordered
		for i := range entries {
			run = parts.add(run, &entries[i])
		}
		for len(run) > 0 {
			call := nextCall(run)
			frames, _ := encodeCall(nil, call, 0)
			if err := host.Apply(incarnation, call[0].term, index+1, len(call), frames); err != nil {
				return err
			}
			index, run = index+uint64(len(call)), run[len(call):]
		}
	}
	return nil
}
