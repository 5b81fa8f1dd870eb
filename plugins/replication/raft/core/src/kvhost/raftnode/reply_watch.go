package raftnode

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http/httptrace"
	"sync/atomic"
)

// notHTTP is the error of a request that was answered in another protocol.
type notHTTP struct{ error }

// replyWatch recognizes such an answer, for which net/http has no error type.
type replyWatch struct{ hasBytes atomic.Bool }

func (w *replyWatch) attach(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotFirstResponseByte: func() { w.hasBytes.Store(true) },
	})
}

// classify takes the error of http.Client.Do. If a reply began to arrive and the connection neither
// broke nor timed out, the reply could not be parsed.
func (w *replyWatch) classify(err error) error {
	var failure net.Error
	isCut := errors.As(err, new(*net.OpError)) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, context.Canceled) || errors.As(err, &failure) && failure.Timeout()
	if !w.hasBytes.Load() || isCut {
		return err
	}
	return notHTTP{err}
}
