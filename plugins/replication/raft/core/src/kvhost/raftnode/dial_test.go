package raftnode

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func parseIPs(texts ...string) (all []net.IPAddr) {
	for _, text := range texts {
		all = append(all, net.IPAddr{IP: net.ParseIP(text)})
	}
	return all
}

func TestASlowAddressLosesTheRaceAndItsConnectionIsClosed(t *testing.T) {
	slow, slowPeer := net.Pipe()
	fast, _ := net.Pipe()
	release := make(chan struct{})
	conn, err := raceDials(parseIPs("::1", "127.0.0.1"), func(ip net.IPAddr) (net.Conn, error) {
		if ip.IP.To4() != nil {
			return fast, nil
		}
		<-release
		return slow, nil
	})
	if conn != fast || err != nil {
		t.Fatalf("got %v, %v", conn, err)
	}
	close(release)
	_ = slowPeer.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := slowPeer.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the second connection stays open")
	}
}

func TestARefusalSaysMoreThanATimeout(t *testing.T) {
	_, err := raceDials(parseIPs("::1", "127.0.0.1", "::2"), func(ip net.IPAddr) (net.Conn, error) {
		if ip.IP.To4() != nil {
			return nil, syscall.ECONNREFUSED
		}
		return nil, os.ErrDeadlineExceeded
	})
	if !errors.Is(err, syscall.ECONNREFUSED) {
		t.Fatalf("got %v", err)
	}
}

func TestTheFamiliesTakeTurns(t *testing.T) {
	got := alternateFamilies(parseIPs("::1", "::2", "::3", "127.0.0.1"))
	if want := parseIPs("::1", "127.0.0.1", "::2", "::3"); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("got %v", got)
	}
}

func TestANameWithoutAddressesFailsTheDial(t *testing.T) {
	if conn, err := raceDials(nil, nil); conn != nil || err == nil {
		t.Fatalf("got %v, %v", conn, err)
	}
}
