package raftnode

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"syscall"
)

// unreachableCause says why a request to a peer failed. It omits the URL and the local port, which
// change from one attempt to the next.
func unreachableCause(err error) string {
	var lookup *net.DNSError
	var network net.Error
	var number syscall.Errno
	var request *url.Error
	switch {
	case errors.As(err, &lookup):
		return "its host name cannot be resolved"
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &network) && network.Timeout():
		return "it does not respond in time"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "it closed the connection"
	case errors.As(err, &number):
		return number.Error()
	case errors.As(err, &request):
		return request.Err.Error()
	}
	return err.Error()
}
