package raftnode

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"kvhost/etcd/rafthttp"
)

const (
	ownPrefix     = "/kvhost/"
	helloPath     = ownPrefix + "hello"
	adoptPath     = ownPrefix + "adopt"
	commandPath   = ownPrefix + "command"
	protocol      = 1
	helloPatience = 2 * time.Second
	// A message between peers is at most one entry above the size limit; nothing honest is longer.
	maxPeerBody = 64 << 20
	// What is asked in JSON: the longest is the list of a snapshot's files.
	maxQuestion = 16 << 20
)

// hello is how nodes introduce themselves to each other.
type hello struct {
	Protocol  int      `json:"protocol"`
	ClusterID string   `json:"cluster_id"`
	NodeID    string   `json:"node_id"`
	RaftID    string   `json:"raft_id"`
	Birth     string   `json:"birth"`
	Formation string   `json:"formation"` // empty: takes part in no cluster yet
	Bootstrap string   `json:"bootstrap"`
	Nodes     string   `json:"nodes"` // itself and its peers, as configured
	HasData   bool     `json:"has_data"`
	Address   string   `json:"address"`
	Asked     string   `json:"asked,omitempty"` // the address at which the caller asks
	Advertise string   `json:"advertise"`
	Members   []Member `json:"members,omitempty"`
	Removed   []string `json:"removed,omitempty"`
	// The first release sends none of the following, and ignores them.
	Report    []byte `json:"report,omitempty"`
	IsSeed    bool   `json:"seed,omitempty"`
	IsCorrupt bool   `json:"corrupt,omitempty"`
	CanForm   bool   `json:"can_form,omitempty"`   // it has no cluster, and knows the command form
	HasLeader *bool  `json:"has_leader,omitempty"` // nil without a cluster, and before 0.5.0
}

// peerView is what is known of the node at an address.
type peerView struct {
	node    string // expected there
	hello   *hello
	at      time.Time
	rtt     time.Duration
	problem string // told once
}

func (n *Node) introduce() hello {
	n.identityMu.Lock()
	i := *n.identity
	n.identityMu.Unlock()
	h := hello{Protocol: protocol, ClusterID: i.ClusterID, NodeID: i.NodeID, RaftID: raftIDText(n.raftID), Birth: i.Birth,
		Bootstrap: n.config.Bootstrap, Nodes: n.config.nodes(), Address: n.peerAddress(), Advertise: n.config.Advertise,
		Report: n.host.Report()}
	isSeed := n.host.Facts().IsSeed
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.formed {
		// The copy may predate the formation, which does not change once raft runs.
		h.Formation, h.IsCorrupt = n.identity.Formation, n.fault.isCorrupt()
		// A learner never forgets its leader, so only a recent answer counts.
		isLed := n.role == roleLeader || n.leaderCommit.within(leaderCommitInterval+2*n.config.ElectionTimeout) != 0
		hasLeader := isLed && n.refusal == nil
		h.Members, h.HasLeader = n.conf.members.list(), &hasLeader
		for id := range n.conf.members.Removed {
			h.Removed = append(h.Removed, raftIDText(id))
		}
	} else {
		h.CanForm = true
		h.HasData = n.host.HasData()
		if isSeed {
			h.IsSeed, h.Bootstrap, h.HasData = true, "new", true
		}
	}
	return h
}

// peerAddress is where peers reach this node. Whoever listens on all interfaces learns it from them.
func (n *Node) peerAddress() string {
	if n.config.Address != "" {
		return n.config.Address
	}
	if n.listener == nil {
		return n.config.Listen
	}
	own := n.listener.Addr().String()
	if isReachable(own) {
		return own
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.reachedAt != "" {
		return n.reachedAt
	}
	return own
}

// isReachable is false of an address that stands for all interfaces: it leads each node to itself.
func isReachable(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && host != "" && (ip == nil || !ip.IsUnspecified())
}

// sign lets the other side check the certificate against the name.
func (n *Node) sign(r *http.Request) { r.Header.Set("X-Kvhost-Node", n.config.NodeID) }

func (n *Node) listen() error {
	// A peer that is cut off must not hold up who writes to it: raft's transport takes the next
	// connection only when the last one has ended.
	limited := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var failed error
		err := raw.Control(func(fd uintptr) {
			failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT,
				int(rafthttp.ConnWriteTimeout/time.Millisecond))
			// Without this limit, a large write would seem finished while megabytes still block its stream.
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, 2*streamBuffer)
		})
		if err == nil {
			err = failed
		}
		return err
	}}
	listener, err := limited.Listen(n.life, "tcp", n.config.Listen)
	if err != nil {
		code := CodeIOError
		if errors.Is(err, syscall.EADDRINUSE) {
			code = CodeAddressInUse
		}
		return &Error{code, fmt.Sprintf("cannot listen for peers on %s: %v", n.config.Listen, err)}
	}
	n.listener, n.listensSince = listener, time.Now()
	n.server = &http.Server{Handler: http.HandlerFunc(n.serve), ErrorLog: newHTTPLog(n.host),
		ReadHeaderTimeout: 5 * time.Second, MaxHeaderBytes: 64 << 10}
	if n.config.tls() {
		listener = n.peerTLS.wrap(listener)
	}
	n.host.Log(LogInfo, "listening for peers on "+listener.Addr().String())
	n.goRun("listener", func() {
		if err := n.server.Serve(listener); err != http.ErrServerClosed && !n.isStopping() {
			n.host.Fatal("the listener for peers failed: " + err.Error())
		}
	})
	return nil
}

func (n *Node) serve(w http.ResponseWriter, r *http.Request) {
	if n.config.KnownPeersOnly && !n.peerFilter.admits(n.life, r.RemoteAddr, n.targets()) {
		const why = "without TLS, the replication port accepts only the addresses of known peers"
		source, _, _ := net.SplitHostPort(r.RemoteAddr)
		n.problem("protected mode", "refused a connection from "+source+": "+why)
		w.Header().Set("Connection", "close")
		http.Error(w, why, http.StatusUnauthorized)
		return
	}
	n.mu.Lock()
	running := n.raft
	if running == nil && strings.HasPrefix(r.URL.Path, rafthttp.RaftStreamPrefix) {
		n.soughtAt = time.Now()
	}
	n.mu.Unlock()
	if why := n.checkCertificate(r); why != "" {
		n.host.Log(LogWarning, "refused a connection from "+r.RemoteAddr+": "+why)
		// Not 403: the transport of raft takes that for its removal from the cluster.
		http.Error(w, why, http.StatusUnauthorized)
		return
	}
	if strings.HasPrefix(r.URL.Path, ownPrefix) {
		if !n.running.enter() {
			panic(http.ErrAbortHandler) // Stop is about to close all connections.
		}
		defer n.running.leave()
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxPeerBody)
	switch {
	case r.URL.Path == helloPath:
		n.serveHello(w, r)
	case r.URL.Path == adoptPath:
		n.serveAdopt(w, r)
	case r.URL.Path == commandPath:
		n.serveCommand(w, r)
	case running == nil:
		http.Error(w, "this node is not in a cluster yet", http.StatusServiceUnavailable)
	case r.URL.Path == rebuildPath:
		running.snapshots.serveRebuild(w, r)
	case r.URL.Path == snapshotOfferPath:
		running.snapshots.serveOffer(w, r)
	case r.URL.Path == snapshotPath:
		running.snapshots.serveFile(w, r)
	case r.URL.Path == snapshotDonePath:
		running.snapshots.serveDone(w, r)
	case r.URL.Path == rafthttp.RaftSnapshotPrefix:
		http.NotFound(w, r) // files travel by snapshotPath
	default:
		running.links.serve(w, r)
	}
}

// checkCertificate pins the name in a peer's certificate to the node that it says to be.
func (n *Node) checkCertificate(r *http.Request) string {
	if !n.config.tls() {
		return ""
	}
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return "no peer certificate was presented"
	}
	if r.URL.Path == rafthttp.ProbingPrefix {
		return "" // says nothing and learns nothing
	}
	name := r.Header.Get("X-Kvhost-Node")
	if !strings.HasPrefix(r.URL.Path, ownPrefix) {
		// The transport of raft names the member by its number.
		from, err := sender(r)
		if err != nil {
			return err.Error()
		}
		n.mu.Lock()
		member, known := n.member(from)
		n.mu.Unlock()
		if !known {
			return fmt.Sprintf("member %016x is unknown to this node", from)
		}
		name = member.ID
	}
	return misnamed(r.TLS.PeerCertificates[0], name)
}

// isFrom reports whether a request to one of this package's own paths may speak for a node.
func (n *Node) isFrom(r *http.Request, node string) bool {
	return !n.config.tls() || r.Header.Get("X-Kvhost-Node") == node
}

// misnamed says what is wrong when a certificate does not name a node.
func misnamed(certificate *x509.Certificate, node string) string {
	if node != "" && certificate.VerifyHostname(node) == nil {
		return ""
	}
	return fmt.Sprintf("expected peer %q, but its certificate names %s", node, strings.Join(certificate.DNSNames, ", "))
}

func readJSON(w http.ResponseWriter, r *http.Request, into interface{}) bool {
	if r.Method != "POST" {
		http.Error(w, "only POST is allowed", http.StatusMethodNotAllowed)
		return false
	}
	if err := json.NewDecoder(io.LimitReader(r.Body, maxQuestion)).Decode(into); err != nil {
		http.Error(w, "invalid JSON request: "+err.Error(), http.StatusBadRequest)
		return false
	}
	return true
}

func writeJSON(w http.ResponseWriter, what interface{}) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(what)
}

// post sends JSON to a peer and reads its answer; words of a refusal come back as the error.
func (n *Node) post(node, address, path string, what, into interface{}, patience time.Duration) error {
	text, err := json.Marshal(what)
	if err != nil {
		return err
	}
	var watch replyWatch
	request, err := http.NewRequestWithContext(watch.attach(n.life), "POST", n.config.url(address)+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	n.sign(request)
	to, err := n.clients.to(node)
	if err != nil {
		return err
	}
	client := http.Client{Transport: to.Transport, Timeout: patience}
	reply, err := client.Do(request)
	if err != nil {
		return watch.classify(err)
	}
	defer reply.Body.Close()
	words, err := io.ReadAll(io.LimitReader(reply.Body, 8<<20))
	if err != nil {
		return err
	}
	if reply.StatusCode != http.StatusOK {
		return &refusal{strings.TrimSpace(string(words)), reply.Header}
	}
	if err := json.Unmarshal(words, into); err != nil {
		return &refusal{words: "its response does not follow the raft peer protocol"}
	}
	return nil
}

// refusal is a peer's own words.
type refusal struct {
	words  string
	header http.Header
}

func (r *refusal) Error() string { return r.words }

func (n *Node) serveHello(w http.ResponseWriter, r *http.Request) {
	var caller hello
	if !readJSON(w, r, &caller) {
		return
	}
	mine := n.introduce()
	if why := misfit(&mine, &caller); why != "" {
		n.refuseSecondCluster(&mine, &caller)
		if mine.isRivalOf(&caller) && n.isFrom(r, caller.NodeID) {
			n.noteRival(caller.NodeID, caller.HasLeader)
			w.Header().Set(rivalHeader, strconv.FormatBool(*mine.HasLeader))
		}
		n.problem(caller.Address, "the node at "+r.RemoteAddr+": "+why)
		http.Error(w, why, http.StatusConflict)
		return
	}
	if n.isFrom(r, caller.NodeID) && caller.NodeID != mine.NodeID {
		n.forgetRival(caller.NodeID)
		n.noteCaller(&caller)
		n.admitGuest(r.Context(), &mine, &caller)
		if err := n.takeReport(&caller, false); err != nil {
			n.attachToRefusal(w)
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
	}
	if checkAddress(caller.Asked) == nil {
		n.mu.Lock()
		n.reachedAt = caller.Asked
		n.mu.Unlock()
		mine.Address = n.peerAddress()
	}
	writeJSON(w, mine)
}

// misfit says why two nodes cannot be of one cluster.
func misfit(mine, other *hello) string {
	switch {
	case other.Protocol != mine.Protocol:
		return fmt.Sprintf("it uses version %d of the peer protocol, but %s uses version %d: run the same version of kvhost "+
			"on all nodes",
			other.Protocol, mine.NodeID, mine.Protocol)
	case other.ClusterID != mine.ClusterID:
		return fmt.Sprintf("it belongs to cluster %q, but %s belongs to cluster %q: correct cluster_id or the address",
			other.ClusterID, mine.NodeID, mine.ClusterID)
	case other.NodeID == mine.NodeID && other.Birth != mine.Birth:
		return fmt.Sprintf("two nodes have the id %q: give one of them a different [node] id", mine.NodeID)
	case mine.isRivalOf(other):
		return rivalText(mine, other)
	}
	return ""
}

// problem notes and logs what is wrong with a peer, once until it changes.
func (n *Node) problem(address, what string) {
	n.mu.Lock()
	view := n.hellos[address]
	if view == nil {
		view = &peerView{}
		if len(n.hellos) < 1024 {
			n.hellos[address] = view
		}
	}
	isNew := view.problem != what
	view.problem = what
	n.mu.Unlock()
	if isNew && what != "" {
		n.host.Log(LogWarning, what)
	}
}

// targets are the addresses to keep in touch with, and who is expected there.
func (n *Node) targets() map[string]string {
	all := map[string]string{}
	for _, p := range n.config.Peers {
		all[p.Address] = p.ID
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, member := range n.conf.members.Members {
		if id != n.raftID {
			all[n.addressOf(member)] = member.ID
		}
	}
	for _, guest := range n.guests {
		all[n.addressOf(guest)] = guest.ID
	}
	return all
}

// look asks every peer who it is.
func (n *Node) look() {
	var all sync.WaitGroup
	for address, node := range n.targets() {
		all.Add(1)
		go func(address, node string) {
			defer all.Done()
			defer n.failStop("peers")
			n.lookAt(address, node)
		}(address, node)
	}
	all.Wait()
}

// lookSoon greets a peer in the background, so that a silent peer does not delay the reports to others.
func (n *Node) lookSoon(address, node string) {
	n.mu.Lock()
	isInFlight := n.looking[address]
	n.looking[address] = true
	n.mu.Unlock()
	if isInFlight {
		return
	}
	n.goRun("peers", func() {
		n.lookAt(address, node)
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.looking, address)
	})
}

func (n *Node) lookAt(address, node string) {
	mine := n.introduce()
	mine.Asked = address
	var other hello
	begun := time.Now()
	err := n.post(node, address, helloPath, mine, &other, helloPatience)
	if n.isStopping() {
		return
	}
	view := &peerView{node: node, at: time.Now(), rtt: time.Since(begun)}
	switch refused := (*refusal)(nil); {
	case errors.As(err, &refused):
		view.problem = fmt.Sprintf("peer %s at %s refused this node: %s", node, address, refused.words)
		n.takeFromRefusal(node, address, refused.header)
		if rival := refused.header.Get(rivalHeader); rival != "" {
			hasLeader := rival == "true"
			n.noteRival(node, &hasLeader)
		}
	case errors.As(err, new(notHTTP)):
		view.problem = fmt.Sprintf("peer %s at %s does not speak the raft peer protocol; check that it uses the raft "+
			"strategy, by running `kvctl doctor` on it (%v)", node,
			address, err)
	case err != nil:
		view.problem = fmt.Sprintf("peer %s at %s cannot be reached: %s", node, address, unreachableCause(err))
	default:
		if why := misfit(&mine, &other); why != "" {
			view.problem = fmt.Sprintf("peer %s at %s: %s", node, address, why)
		} else if other.NodeID == mine.NodeID {
			view.problem = fmt.Sprintf("the address %s of peer %s is this node's own address", address, node)
		} else if other.NodeID != node {
			view.problem = fmt.Sprintf("the node at %s has the id %q, but the peers option lists it as %q: correct the id or "+
				"the address", address,
				other.NodeID, node)
		} else if err := n.takeReport(&other, n.isMemberAt(node, address)); err != nil {
			view.problem = fmt.Sprintf("not replicating to peer %s at %s: %v", node, address, err)
		} else {
			view.hello = &other
			n.forgetRival(node)
		}
	}
	n.mu.Lock()
	before := n.hellos[address]
	n.hellos[address] = view
	n.mu.Unlock()
	if view.problem != "" && (before == nil || before.problem != view.problem) {
		n.host.Log(LogWarning, view.problem)
	}
	if view.problem == "" && before != nil && before.problem != "" {
		n.host.Log(LogInfo, fmt.Sprintf("peer %s at %s is reachable", node, address))
	}
}
