package raftnode

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

const handshakePatience = 5 * time.Second

// peerTLS holds this node's certificate and the cluster's authorities. Every handshake uses what was
// last loaded successfully. etcd's own TLS setup reads the authorities only once, and fails handshakes
// while a certificate file is being replaced.
type peerTLS struct {
	current atomic.Pointer[tls.Config]
}

// loadPeerTLS accepts a byte order mark at the start of a file, as OpenSSL and so the host's check do.
func loadPeerTLS(c *Config) (*tls.Config, error) {
	pem := map[string][]byte{}
	for _, path := range []string{c.TLSCert, c.TLSKey, c.TLSCA} {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		pem[path] = bytes.TrimPrefix(text, []byte("\ufeff"))
	}
	certificate, err := tls.X509KeyPair(pem[c.TLSCert], pem[c.TLSKey])
	if err != nil {
		return nil, err
	}
	if certificate.Leaf, err = x509.ParseCertificate(certificate.Certificate[0]); err != nil {
		return nil, err
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(pem[c.TLSCA]) {
		return nil, errors.New(c.TLSCA + " holds no PEM certificate")
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS12,
		Certificates:           []tls.Certificate{certificate},
		RootCAs:                authorities,
		ClientCAs:              authorities,
		ClientAuth:             tls.RequireAndVerifyClientCert,
		SessionTicketsDisabled: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &certificate, nil
		},
	}, nil
}

// ReloadTLS reads the certificate files again. If that fails, the earlier ones stay in use. Open
// connections are not affected.
func (n *Node) ReloadTLS() error {
	if !n.config.tls() {
		return nil
	}
	loaded, err := loadPeerTLS(&n.config)
	if err != nil {
		return &Error{CodeConfigError, "cannot set up TLS between peers: " + err.Error()}
	}
	if err := n.checkOwnNames(loaded, n.peerTLS.current.Load()); err != nil {
		return err
	}
	n.peerTLS.current.Store(loaded)
	return nil
}

// checkOwnNames refuses a renewal that loses a name which peers verify. At the start, when inUse is nil,
// it only logs a missing name, because the node can serve local reads and a reload can fix it.
func (n *Node) checkOwnNames(loaded, inUse *tls.Config) error {
	names := []string{n.config.NodeID}
	if host, _, _ := net.SplitHostPort(n.config.Address); isReachable(n.config.Address) {
		names = append(names, host)
	}
	for _, name := range names {
		if loaded.Certificates[0].Leaf.VerifyHostname(name) == nil {
			continue
		}
		text := "tls_cert: " + n.config.TLSCert + " lacks " + name + " in its subjectAltName, so peers will reject it"
		if inUse == nil {
			n.host.Log(LogError, text)
		} else if inUse.Certificates[0].Leaf.VerifyHostname(name) == nil {
			return &Error{CodeConfigError, text}
		}
	}
	return nil
}

func (p *peerTLS) wrap(listener net.Listener) net.Listener {
	return tls.NewListener(listener, &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return p.current.Load(), nil },
	})
}

// secure makes the transport accept only a certificate that names both the dialed host and the node.
func (p *peerTLS) secure(transport *http.Transport, node string) {
	dial := transport.Dial // it applies etcd's read and write timeouts
	transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		config := p.current.Load().Clone()
		config.ServerName, _, _ = net.SplitHostPort(address)
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if why := misnamed(state.PeerCertificates[0], node); why != "" {
				return errors.New(why)
			}
			return nil
		}
		plain, err := dial(network, address)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, handshakePatience)
		defer cancel()
		connection := tls.Client(plain, config)
		if err := connection.HandshakeContext(ctx); err != nil {
			plain.Close()
			return nil, err
		}
		return connection, nil
	}
}
