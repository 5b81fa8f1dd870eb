package raftnode

import (
	"context"
	"net"
	"sync"
	"time"
)

const resolvePause = 500 * time.Millisecond

// peerFilter is protected mode on the replication port: it admits only loopback and the hosts of known
// nodes. Host names are resolved when a source is not known yet, at most twice a second.
type peerFilter struct {
	mu         sync.Mutex
	resolved   map[string][]net.IP // by host
	resolvedAt time.Time
}

// admits reports whether source, which is HOST:PORT, belongs to one of the addresses.
func (f *peerFilter) admits(ctx context.Context, source string, addresses map[string]string) bool {
	host, _, _ := net.SplitHostPort(source)
	ip := net.ParseIP(host)
	if ip.IsLoopback() {
		return true
	}
	var names []string
	for address := range addresses {
		host, _, _ := net.SplitHostPort(address)
		if numeric := net.ParseIP(host); numeric == nil {
			names = append(names, host)
		} else if numeric.Equal(ip) {
			return true
		}
	}
	if f.knows(ip, names) {
		return true
	}
	f.resolve(ctx, names)
	return f.knows(ip, names)
}

func (f *peerFilter) knows(ip net.IP, names []string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range names {
		for _, known := range f.resolved[name] {
			if known.Equal(ip) {
				return true
			}
		}
	}
	return false
}

func (f *peerFilter) resolve(ctx context.Context, names []string) {
	f.mu.Lock()
	isDue := time.Since(f.resolvedAt) > resolvePause
	if isDue {
		f.resolvedAt = time.Now()
	}
	if f.resolved == nil {
		f.resolved = map[string][]net.IP{}
	}
	f.mu.Unlock()
	if !isDue {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, helloPatience)
	defer cancel()
	var all sync.WaitGroup
	for _, name := range names {
		all.Add(1)
		go func(name string) {
			defer all.Done()
			if found, err := net.DefaultResolver.LookupIP(ctx, "ip", name); err == nil {
				f.mu.Lock()
				defer f.mu.Unlock()
				f.resolved[name] = found
			}
		}(name)
	}
	all.Wait()
}
