//go:build !etcd35

package etcd

import (
	"io"

	"github.com/coreos/pkg/capnslog"
)

// RedirectLog takes the lines that etcd's global logger would write to stderr.
func RedirectLog(to io.Writer) { capnslog.SetFormatter(capnslog.NewLogFormatter(to, "", 0)) }
