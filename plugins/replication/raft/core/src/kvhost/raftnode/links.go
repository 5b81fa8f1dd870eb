package raftnode

import (
	"fmt"
	"net/http"
	"path"
	"reflect"
	"strings"
	"sync"

	"kvhost/etcd/rafthttp"
	"kvhost/etcd/raftpb"
)

// links carry raft's messages between this node and the other members.
//
// Under TLS every member has a transport of its own, because a transport knows one name that the
// certificates of the nodes it connects to must have, and what comes in by it can be held to one
// sender. Without TLS one transport serves all.
type links struct {
	n     *Node
	r     *runningRaft
	stats *rafthttp.LeaderStats

	mu      sync.RWMutex
	all     map[uint64]*link   // by member; without TLS the only one is at 0
	detours map[uint64]*detour // by member
}

type link struct {
	transport *rafthttp.Transport
	handler   http.Handler
}

func newLinks(n *Node, r *runningRaft) (*links, error) {
	l := &links{n: n, r: r, stats: rafthttp.NewLeaderStats(raftIDText(n.raftID)), all: map[uint64]*link{},
		detours: map[uint64]*detour{}}
	if n.config.tls() {
		return l, nil
	}
	_, err := l.open(0, "")
	return l, err
}

func (l *links) key(member uint64) uint64 {
	if l.n.config.tls() {
		return member
	}
	return 0
}

// open makes the link to a member, or finds it.
func (l *links) open(key uint64, name string) (*link, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if there := l.all[key]; there != nil {
		return there, nil
	}
	t, err := l.newTransport(key, name)
	if err != nil {
		return nil, err
	}
	made := &link{t, t.Handler()}
	l.all[key] = made
	return made, nil
}

func (l *links) newTransport(key uint64, name string) (*rafthttp.Transport, error) {
	n := l.n
	t := &rafthttp.Transport{Logger: n.zap, DialTimeout: dialTimeout, ID: rafthttp.ID(n.raftID),
		URLs:      rafthttp.MustNewURLs([]string{n.config.url(n.peerAddress())}),
		ClusterID: rafthttp.ID(n.identity.transportCluster()), Raft: &raftPort{n, l.r, key},
		ServerStats: rafthttp.NewServerStats("", ""), LeaderStats: l.stats, ErrorC: l.r.errorc}
	if err := t.Start(); err != nil {
		return nil, &Error{CodeInternal, "cannot set up the connection to a peer: " + err.Error()}
	}
	// The transport offers no way to configure its two clients.
	for _, field := range []string{"streamRt", "pipelineRt"} {
		client := reflect.ValueOf(t).Elem().FieldByName(field).Elem()
		if client.Type() != reflect.TypeOf(&http.Transport{}) {
			return nil, &Error{CodeInternal, "internal error: etcd's transport uses an unexpected HTTP client type"}
		}
		n.configureClient((*http.Transport)(client.UnsafePointer()), name)
	}
	return t, nil
}

func (n *Node) configureClient(client *http.Transport, node string) {
	client.Proxy = nil // peers are reached directly, whatever HTTP_PROXY says
	// etcd puts its timeouts into Dial. 3.5 also sets DialContext, which would take precedence.
	client.Dial, client.DialContext = dialAnyAddress(client.Dial), nil
	if n.config.tls() {
		n.peerTLS.secure(client, node)
	}
}

func (l *links) find(member uint64) *link {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.all[l.key(member)]
}

// isUp is false from a failed attempt to reach the member until the next successful one.
func (l *links) isUp(member uint64) bool {
	to := l.find(member)
	return to != nil && !to.transport.ActiveSince(rafthttp.ID(member)).IsZero()
}

// keep makes the link to a member, or moves it to another address.
func (l *links) keep(member uint64, name, address string) error {
	if err := checkAddress(address); err != nil {
		return err
	}
	to, err := l.open(l.key(member), name)
	if err != nil {
		return err
	}
	urls := []string{l.n.config.url(address)}
	to.transport.AddPeer(rafthttp.ID(member), urls)
	to.transport.UpdatePeer(rafthttp.ID(member), urls)
	return nil
}

func (l *links) remove(member uint64) {
	to := l.find(member)
	if to == nil || to.transport.Get(rafthttp.ID(member)) == nil {
		return
	}
	to.transport.RemovePeer(rafthttp.ID(member))
	if key := l.key(member); key != 0 {
		l.mu.Lock()
		delete(l.all, key)
		l.mu.Unlock()
		to.transport.Stop()
	}
}

// send ignores messages whose receiver is 0 or no member.
func (l *links) send(messages []raftpb.Message) {
	for begin := 0; begin < len(messages); {
		end := begin + 1
		for end < len(messages) && messages[end].To == messages[begin].To {
			end++
		}
		if to := l.find(messages[begin].To); to != nil && messages[begin].To != 0 {
			to.transport.Send(l.divert(messages[begin:end]))
		}
		begin = end
	}
}

// serve answers what another member's transport sends.
func (l *links) serve(w http.ResponseWriter, r *http.Request) {
	from, err := sender(r)
	if err != nil && l.n.config.tls() {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	by := l.find(from)
	if by == nil {
		http.Error(w, fmt.Sprintf("member %016x is unknown to this node", from), http.StatusNotFound)
		return
	}
	// The transport would connect to any address in this header. Unknown members come in as guests instead.
	r.Header.Del("X-PeerURLs")
	if !strings.HasPrefix(r.URL.Path, rafthttp.RaftStreamPrefix+"/") {
		by.handler.ServeHTTP(w, r)
		return
	}
	l.n.doubt(from)
	l.n.lookAtMember(from)
	stream := &messageStream{ResponseWriter: w}
	defer stream.close()
	if path.Base(path.Dir(r.URL.Path)) == "message" { // The other stream carries only appends.
		defer l.openDetour(from, stream)()
	}
	by.handler.ServeHTTP(stream, r)
}

func (l *links) stop() {
	l.mu.Lock()
	all := l.all
	l.all = map[uint64]*link{}
	l.mu.Unlock()
	for _, one := range all {
		one.transport.Stop()
	}
}

// sender is the member that a request of raft's transport says to be from.
func sender(r *http.Request) (uint64, error) {
	from, err := rafthttp.IDFromString(r.Header.Get("X-Server-From"))
	if err != nil {
		return 0, fmt.Errorf("X-Server-From is not a valid member id: %v", err)
	}
	if strings.HasPrefix(r.URL.Path, rafthttp.RaftStreamPrefix+"/") {
		if reader, err := rafthttp.IDFromString(path.Base(r.URL.Path)); err != nil || reader != from {
			return 0, fmt.Errorf("member %s requested messages that are addressed to %s", from, path.Base(r.URL.Path))
		}
	}
	return uint64(from), nil
}

// clients are for what is not raft's own: under TLS one for each node, whose name the certificate of
// the other side must have.
type clients struct {
	n   *Node
	mu  sync.Mutex
	all map[string]*http.Client
}

func (c *clients) to(node string) (*http.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.n.config.tls() {
		node = ""
	}
	if there := c.all[node]; there != nil {
		return there, nil
	}
	trip, err := rafthttp.NewRoundTripper(rafthttp.TLSInfo{}, dialTimeout)
	if err != nil {
		return nil, &Error{CodeInternal, "cannot set up the connection to a peer: " + err.Error()}
	}
	c.n.configureClient(trip.(*http.Transport), node)
	made := &http.Client{Transport: trip}
	c.all[node] = made
	return made, nil
}

func (c *clients) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range c.all {
		one.CloseIdleConnections()
	}
}
