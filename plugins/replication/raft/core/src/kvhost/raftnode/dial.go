package raftnode

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

const (
	// The limit for resolving a name, and for the connection to each of its addresses.
	dialTimeout = time.Second
	// How long an address may be silent before the next one is tried too.
	nextAddressDelay = 250 * time.Millisecond
)

type dialFunc = func(network, address string) (net.Conn, error)

// dialAnyAddress makes dial connect to whichever address of a name answers first. Go's dialer tries the
// addresses of one family in turn and gives each at least 2 s, so within dialTimeout it tries only one.
func dialAnyAddress(dial dialFunc) dialFunc {
	return func(network, address string) (net.Conn, error) {
		host, port, err := net.SplitHostPort(address)
		if err != nil || host == "" {
			return dial(network, address)
		}
		ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
		defer cancel()
		found, err := net.DefaultResolver.LookupIPAddr(ctx, host)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: err}
		}
		return raceDials(alternateFamilies(found), func(ip net.IPAddr) (net.Conn, error) {
			return dial(network, net.JoinHostPort(ip.String(), port))
		})
	}
}

// alternateFamilies keeps a family that is firewalled from delaying the other by more than one attempt.
func alternateFamilies(found []net.IPAddr) (all []net.IPAddr) {
	var first, other []net.IPAddr
	for _, ip := range found {
		if (ip.IP.To4() == nil) == (found[0].IP.To4() == nil) {
			first = append(first, ip)
		} else {
			other = append(other, ip)
		}
	}
	for i := range found {
		for _, family := range [][]net.IPAddr{first, other} {
			if i < len(family) {
				all = append(all, family[i])
			}
		}
	}
	return all
}

// raceDials begins the next attempt when the last has failed or has been silent for nextAddressDelay.
// If all fail, it returns a refusal, or else the first error.
func raceDials(untried []net.IPAddr, dial func(net.IPAddr) (net.Conn, error)) (net.Conn, error) {
	// If only /etc/hosts is consulted, Go 1.19 resolves an unknown name to no address and no error.
	if len(untried) == 0 {
		return nil, errors.New("the name has no address")
	}
	type outcome struct {
		conn net.Conn
		err  error
	}
	outcomes, over := make(chan outcome), make(chan struct{})
	defer close(over)
	attempt := func(ip net.IPAddr) {
		conn, err := dial(ip)
		select {
		case outcomes <- outcome{conn, err}:
		case <-over:
			if err == nil {
				conn.Close()
			}
		}
	}
	var failure error
	for running := 0; running > 0 || len(untried) > 0; {
		var delay <-chan time.Time
		if len(untried) > 0 {
			go attempt(untried[0])
			running, untried, delay = running+1, untried[1:], time.After(nextAddressDelay)
		}
		select {
		case <-delay:
		case ended := <-outcomes:
			if ended.err == nil {
				return ended.conn, nil
			}
			if running--; failure == nil || errors.Is(ended.err, syscall.ECONNREFUSED) {
				failure = ended.err
			}
		}
	}
	return nil, failure
}
