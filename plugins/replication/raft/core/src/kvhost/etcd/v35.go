//go:build etcd35

package etcd

import "io"

// RedirectLog has nothing to do, because etcd 3.5 writes to the loggers that it is given.
func RedirectLog(io.Writer) {}
