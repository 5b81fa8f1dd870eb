// The raft core as a library with a C interface (raft_core.h). Everything of substance is in
// kvhost/raftnode; here calls are translated, and nothing is kept of the other side's memory.
package main

/*
#cgo CFLAGS: -I${SRCDIR}/../../../..
#include <stdlib.h>
#include <string.h>
#include "raft_core.h"
*/
import "C"

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"kvhost/raftnode"
)

func main() {}

// The loop is the only goroutine that is busy for long. Waking other threads for the rest, which is short,
// cost a fifth more processor time for each write.
func init() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	runtime.KeepAlive(ballast)
}

// The collector runs whenever the heap has doubled, which a small one does every few milliseconds under load.
// These bytes count as heap, and are neither touched nor searched.
var ballast = make([]byte, 16<<20)

type hostedNode struct {
	*raftnode.Node
	host *cHost
	wake *os.File // kvr_host.wake_fd
}

var (
	nodesMu  sync.Mutex
	nodes    = map[uint64]hostedNode{}
	nextNode uint64
)

func nodeOf(handle C.uint64_t) *raftnode.Node {
	nodesMu.Lock()
	defer nodesMu.Unlock()
	return nodes[uint64(handle)].Node
}

// passWakes tells the node whenever the host has written, until the file is closed.
func (n hostedNode) passWakes() {
	var count [8]byte
	for {
		if _, err := n.wake.Read(count[:]); err != nil {
			return
		}
		n.Wake()
	}
}

// failed fills a kvr_error.
func failed(out *C.kvr_error, err error) C.int32_t {
	known, ok := err.(*raftnode.Error)
	if !ok {
		known = &raftnode.Error{Code: raftnode.CodeInternal, Text: err.Error()}
	}
	text := known.Text
	if len(text) > len(out.text) {
		text = text[:len(out.text)]
	}
	out.code = C.int32_t(known.Code)
	out.text_size = C.uint32_t(len(text))
	for i := 0; i < len(text); i++ {
		out.text[i] = C.char(text[i])
	}
	return out.code
}

// guarded turns a panic on a caller's thread into words.
func guarded(what string, out *C.kvr_error, code *C.int32_t) {
	if cause := recover(); cause != nil {
		err := fmt.Errorf("the raft core panicked in %s: %v\n%s", what, cause, debug.Stack())
		*code = failed(out, err)
	}
}

func bytesOf(data *C.char, size C.uint64_t) []byte {
	return C.GoBytes(unsafe.Pointer(data), C.int(size))
}

func fill(out *C.kvr_buffer, text []byte) {
	out.data, out.size = (*C.char)(C.CBytes(text)), C.uint64_t(len(text))
}

//export kvr_create
func kvr_create(host *C.kvr_host, config *C.char, size C.uint64_t, out *C.kvr_error) (handle C.uint64_t) {
	var code C.int32_t
	defer guarded("create", out, &code)
	plugin := &cHost{host}
	node, err := raftnode.New(bytesOf(config, size), plugin)
	if err != nil {
		failed(out, err)
		return 0
	}
	// A descriptor of its own: closing it here leaves the host's open.
	fd, err := syscall.Dup(int(host.wake_fd))
	if err != nil {
		failed(out, fmt.Errorf("cannot duplicate the raft core's wake-up descriptor: %v. Raise the limit on open files "+
			"(ulimit -n)", err))
		return 0
	}
	syscall.CloseOnExec(fd)
	hosted := hostedNode{node, plugin, os.NewFile(uintptr(fd), "wake")}
	libraryLines.attach(plugin)
	go hosted.passWakes()
	nodesMu.Lock()
	defer nodesMu.Unlock()
	nextNode++
	nodes[nextNode] = hosted
	return C.uint64_t(nextNode)
}

//export kvr_start
func kvr_start(handle C.uint64_t, out *C.kvr_error) (code C.int32_t) {
	defer guarded("start", out, &code)
	if err := nodeOf(handle).Start(); err != nil {
		return failed(out, err)
	}
	return 0
}

//export kvr_stop
func kvr_stop(handle C.uint64_t) { nodeOf(handle).Stop() }

//export kvr_destroy
func kvr_destroy(handle C.uint64_t) {
	nodesMu.Lock()
	defer nodesMu.Unlock()
	nodes[uint64(handle)].wake.Close()
	libraryLines.detach(nodes[uint64(handle)].host)
	delete(nodes, uint64(handle))
}

//export kvr_replay
func kvr_replay(host *C.kvr_host, dataDir *C.char, size C.uint64_t, out *C.kvr_error) (code C.int32_t) {
	defer guarded("replay", out, &code)
	if err := raftnode.Replay(string(bytesOf(dataDir, size)), &cHost{host}); err != nil {
		return failed(out, err)
	}
	return 0
}

//export kvr_reload_tls
func kvr_reload_tls(handle C.uint64_t, out *C.kvr_error) (code C.int32_t) {
	defer guarded("reload", out, &code)
	if err := nodeOf(handle).ReloadTLS(); err != nil {
		return failed(out, err)
	}
	return 0
}

//export kvr_status
func kvr_status(handle C.uint64_t, out *C.kvr_buffer) { fill(out, nodeOf(handle).Status()) }

//export kvr_view
func kvr_view(handle C.uint64_t, out *C.kvr_buffer) { fill(out, nodeOf(handle).View()) }

//export kvr_command
func kvr_command(handle C.uint64_t, name *C.char, nameSize C.uint64_t, arguments *C.char, argumentsSize C.uint64_t,
	patience C.uint64_t, out *C.kvr_buffer, e *C.kvr_error) (code C.int32_t) {
	defer guarded("command", e, &code)
	answer, err := nodeOf(handle).Command(string(bytesOf(name, nameSize)), bytesOf(arguments, argumentsSize),
		time.Duration(patience))
	if err != nil {
		return failed(e, err)
	}
	fill(out, answer)
	return 0
}
