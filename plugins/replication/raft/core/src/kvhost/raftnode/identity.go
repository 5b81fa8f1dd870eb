package raftnode

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"syscall"
	"unicode/utf8"

	"kvhost/raftlog"

	"kvhost/etcd/fileutil"
)

// identity is who this data directory is, in DIR/member.json: written before the node says its name
// to anybody, replaced as a whole.
type identity struct {
	Format    int      `json:"format"`
	ClusterID string   `json:"cluster_id"`
	NodeID    string   `json:"node_id"`
	Birth     string   `json:"birth"`
	Formation string   `json:"formation,omitempty"` // the cluster that it takes part in; empty: none yet
	Founder   bool     `json:"founder,omitempty"`
	Members   []Member `json:"members,omitempty"` // as of the formation or the joining
	HasLog    bool     `json:"has_log,omitempty"`
	IsRemoved bool     `json:"removed,omitempty"` // from the cluster
	// The index of a batch that a sole member could not apply the first time, and never acknowledged.
	StuckAt uint64 `json:"stuck_at,omitempty"`
	// The CRC-32C of the other fields, as compact JSON. The first release writes none.
	Checksum string `json:"checksum,omitempty"`
}

const (
	identityFormat = 1
	// A release that knows only format 1 would compute another incarnation for a common base, and
	// would apply the log a second time.
	baseIdentityFormat = 2
)

func (i *identity) format() int {
	if i.baseIncarnation() != 0 {
		return baseIdentityFormat
	}
	return identityFormat
}

func (i *identity) raftID() uint64 { return hash64(i.ClusterID, i.NodeID, i.Birth) }

func (i *identity) transportCluster() uint64 { return hash64(i.ClusterID, i.Formation) }

func (i *identity) incarnation() uint64 {
	if incarnation := i.baseIncarnation(); incarnation != 0 {
		return incarnation
	}
	return hash64(i.Formation)
}

func randomName() string {
	var bytes [8]byte
	if _, err := rand.Read(bytes[:]); err != nil {
		panic(err)
	}
	return hex.EncodeToString(bytes[:])
}

func identityPath(dir string) string { return filepath.Join(dir, "member.json") }

func (i identity) checksum() string {
	i.Checksum = ""
	text, _ := json.Marshal(i)
	return fmt.Sprintf("%08x", crc32.Checksum(text, pieceCRC))
}

// readIdentity returns nil for a directory that has never held a member. `applied` is the position
// of the state beside it.
func readIdentity(dir string, applied Position) (*identity, error) {
	path := identityPath(dir)
	hasHistory := applied.Index != 0 || raftlog.Exists(dir)
	text, err := os.ReadFile(path)
	switch {
	case os.IsNotExist(err) && !hasHistory:
		return nil, nil
	case os.IsNotExist(err):
		return nil, &Error{CodeCorruption, path + " is missing, although this node has been a member of a cluster. " + corruptLogAdvice}
	case err != nil:
		return nil, &Error{CodeIOError, err.Error()}
	}
	i := &identity{}
	if json.Unmarshal(text, i) == nil && i.Format > baseIdentityFormat {
		return nil, &Error{CodeFormatUnsupported, fmt.Sprintf("%s has format version %d, but this program supports version %d", path, i.Format, baseIdentityFormat)}
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	switch err = decoder.Decode(i); {
	case err != nil:
	case !utf8.Valid(text) || !json.Valid(text):
		err = errors.New("it is not valid JSON")
	case i.Checksum != "" && i.Checksum != i.checksum():
		err = errors.New("checksum mismatch")
	case i.Format != i.format() || i.Birth == "":
		err = errors.New("a required field is missing")
	case hasHistory && i.Formation == "", !i.HasLog && applied.Index != 0 && applied.Incarnation == i.incarnation():
		err = errors.New("it is older than the rest of the data directory")
	}
	if err != nil {
		return nil, &Error{CodeCorruption, fmt.Sprintf("%s is corrupt: %v. %s", path, err, corruptLogAdvice)}
	}
	return i, nil
}

// loadIdentity reads the directory's identity, or makes a new one.
func loadIdentity(c *Config, applied Position) (*identity, error) {
	path := identityPath(c.dir())
	i, err := readIdentity(c.dir(), applied)
	if err != nil {
		return nil, err
	}
	// Until a node takes part in a cluster, the operator may correct its names.
	if i == nil || (i.Formation == "" && !i.HasLog && (i.ClusterID != c.ClusterID || i.NodeID != c.NodeID)) {
		born := &identity{Format: identityFormat, ClusterID: c.ClusterID, NodeID: c.NodeID, Birth: randomName()}
		return born, born.save(c.dir())
	}
	if i.ClusterID != c.ClusterID {
		return nil, &Error{CodeConfigError, fmt.Sprintf("cluster_id is %q, but the data directory belongs to cluster %q (%s)",
			c.ClusterID, i.ClusterID, path)}
	}
	if i.NodeID != c.NodeID {
		return nil, &Error{CodeConfigError, fmt.Sprintf("[node] id is %q, but the data directory belongs to node %q (%s)",
			c.NodeID, i.NodeID, path)}
	}
	return i, nil
}

// updateIdentity changes the identity of a running node. A failure costs only the note.
func (n *Node) updateIdentity(change func(*identity)) {
	n.identityMu.Lock()
	defer n.identityMu.Unlock()
	change(n.identity)
	if err := n.identity.save(n.config.dir()); err != nil {
		n.host.Log(LogWarning, "cannot update the node's identity: "+err.Error())
	}
}

func (i identity) save(dir string) error {
	i.Format = i.format()
	i.Checksum = i.checksum()
	text, err := json.MarshalIndent(i, "", "  ")
	if err == nil {
		err = replaceDurably(identityPath(dir), append(text, '\n'))
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return &Error{CodeNoSpace, err.Error()}
	}
	return &Error{CodeIOError, err.Error()}
}

func replaceDurably(path string, text []byte) error {
	dir := filepath.Dir(path)
	if err := fileutil.TouchDirAll(dir); err != nil {
		return err
	}
	if err := writeDurably(path+".new", text); err != nil {
		return err
	}
	if err := os.Rename(path+".new", path); err != nil {
		return err
	}
	// The directory itself may be new.
	for _, changed := range []string{dir, filepath.Dir(dir)} {
		d, err := fileutil.OpenDir(changed)
		if err != nil {
			return err
		}
		err = fileutil.Fsync(d)
		d.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

func writeDurably(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, fileutil.PrivateFileMode)
	if err != nil {
		return err
	}
	if _, err = f.Write(text); err == nil {
		err = fileutil.Fsync(f)
	}
	if closed := f.Close(); err == nil {
		err = closed
	}
	return err
}
