package raftnode

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"os"
	"syscall"
	"testing"
)

func TestUnreachableCause(t *testing.T) {
	for expected, cause := range map[string]error{
		"connection refused":               &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)},
		"its host name cannot be resolved": &net.OpError{Op: "dial", Err: &net.DNSError{IsTimeout: true}},
		"it does not respond in time":      context.DeadlineExceeded,
		"it closed the connection":         io.EOF,
		"bad certificate":                  errors.New("bad certificate"),
	} {
		if found := unreachableCause(&url.Error{Op: "Post", URL: "http://peer/hello", Err: cause}); found != expected {
			t.Errorf("expected %q, found %q", expected, found)
		}
	}
}
