package raftnode

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"kvhost/etcd/rafthttp"
)

// A peer that loses power closes no connection, so only a timeout makes the node connect again.
func TestASilentStreamIsClosed(t *testing.T) {
	c := newFakeCluster(t, "node1", "node2")
	c.start(c.names...)
	c.ready(c.names...)
	c.crash("node2")
	listener, err := net.Listen("tcp", c.configs["node2"].Listen)
	if err != nil {
		t.Fatal(err)
	}
	closed := make(chan struct{}, 100)
	silent := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, rafthttp.RaftStreamPrefix) {
			<-r.Context().Done()
			closed <- struct{}{}
		}
	})}
	defer silent.Close()
	go silent.Serve(listener)
	select {
	case <-closed:
	case <-time.After(30 * time.Second):
		t.Fatal("the node still waits on the stream")
	}
}

func TestAMessageStreamCarriesWhatIsFlushedAndEnds(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		stream := &messageStream{ResponseWriter: w}
		defer stream.close()
		if r.URL.Path == "/refused" {
			http.Error(stream, "not here", http.StatusNotFound)
			return
		}
		stream.Header().Set("X-Server-Version", "3.4")
		stream.WriteHeader(http.StatusOK)
		stream.Flush()
		io.WriteString(stream, "one ")
		io.WriteString(stream, "two")
		stream.Flush()
	}))
	defer server.Close()
	for path, expected := range map[string]string{"/": "one two", "/refused": "not here\n"} {
		reply, err := http.Get(server.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(reply.Body)
		reply.Body.Close()
		if err != nil || string(body) != expected || (path == "/") != (reply.StatusCode == http.StatusOK) {
			t.Fatalf("%s: status %d, %q, %v", path, reply.StatusCode, body, err)
		}
		if path == "/" && reply.Header.Get("X-Server-Version") != "3.4" {
			t.Fatal("the headers are lost")
		}
	}
}

// A caller that went on would lose its messages.
func TestAMessageStreamWithoutAConnectionEndsTheAnswer(t *testing.T) {
	defer func() {
		if recover() != http.ErrAbortHandler {
			t.Fatal("the answer went on")
		}
	}()
	(&messageStream{ResponseWriter: httptest.NewRecorder()}).WriteHeader(http.StatusOK)
}
