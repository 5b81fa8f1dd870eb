package raftlog

import (
	"fmt"
	"os"
	"syscall"
	"testing"
)

// etcd's fileutil puts the cause of a failed open in parentheses.
func TestAShortageIsRecognizedInTheErrorOfAFileLock(t *testing.T) {
	for cause, want := range map[error]bool{syscall.EMFILE: true, syscall.EIO: false} {
		err := fmt.Errorf("ofdLockFile failed to open %q (%v)", "0.wal", &os.PathError{Op: "open", Path: "0.wal", Err: cause})
		if isPassing(err) != want {
			t.Errorf("isPassing(%q) is not %v", err, want)
		}
	}
}
