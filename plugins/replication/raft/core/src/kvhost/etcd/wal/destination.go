package wal

import (
	"io"
	"reflect"
	"unsafe"
)

// Destination returns the variable through which w writes to its current segment, so that the caller
// can wrap it. etcd exports no such hook, and discards its buffer when a write fails. Each new segment
// has a new variable. The result is nil if w is not open for appending, or if etcd has renamed its fields.
//
// The caller must not use w concurrently.
func Destination(w *WAL) *io.Writer {
	field := reflect.ValueOf(w)
	for _, name := range [...]string{"encoder", "bw", "w"} {
		if field = reflect.Indirect(field); field.Kind() != reflect.Struct {
			return nil
		}
		field = field.FieldByName(name)
	}
	if !field.IsValid() || field.Type() != reflect.TypeOf((*io.Writer)(nil)).Elem() {
		return nil
	}
	return (*io.Writer)(unsafe.Pointer(field.UnsafeAddr()))
}
