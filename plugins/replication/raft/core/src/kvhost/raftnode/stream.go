package raftnode

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// A write to the log of many clients fits, and so travels at once.
const streamBuffer = 64 << 10

// messageStream is the answer to a peer that asks for this node's messages, which never ends. The server of
// net/http would send it in pieces of 4 KiB, and the peer be woken for each; so once the answer has begun the
// connection is its own.
type messageStream struct {
	http.ResponseWriter
	conn net.Conn // nil until the answer has begun, and when it is a refusal
	out  *bufio.Writer

	largeWriteAt atomic.Pointer[time.Time] // when the large write in progress began, or nil
}

func (s *messageStream) WriteHeader(status int) {
	if status != http.StatusOK {
		s.ResponseWriter.WriteHeader(status)
		return
	}
	hijacker, ok := s.ResponseWriter.(http.Hijacker)
	if !ok { // HTTP/2, which raft's transport does not speak
		panic(http.ErrAbortHandler)
	}
	conn, _, err := hijacker.Hijack()
	if err != nil {
		// Whoever called would take the stream for open, and messages would be lost in it. The peer asks again.
		panic(http.ErrAbortHandler)
	}
	s.conn, s.out = conn, bufio.NewWriterSize(conn, streamBuffer)
	// What cannot be written now fails again with the first message.
	fmt.Fprintf(s.out, "HTTP/1.1 %d %s\r\nConnection: close\r\n", status, http.StatusText(status))
	_ = s.Header().Write(s.out)
	_, _ = io.WriteString(s.out, "\r\n")
}

func (s *messageStream) Write(bytes []byte) (int, error) {
	if s.out == nil {
		return s.ResponseWriter.Write(bytes)
	}
	if len(bytes) > streamBuffer {
		now := time.Now()
		s.largeWriteAt.Store(&now)
		defer s.largeWriteAt.Store(nil)
	}
	return s.out.Write(bytes)
}

// isBlocked may be called by any goroutine.
func (s *messageStream) isBlocked() bool {
	began := s.largeWriteAt.Load()
	return began != nil && time.Since(*began) > blockedAfter
}

func (s *messageStream) Flush() {
	if s.out != nil {
		_ = s.out.Flush() // the next write tells
	}
}

// close ends the connection when the answer is over.
func (s *messageStream) close() {
	if s.conn != nil {
		s.conn.Close()
	}
}
