// Package etcd and the packages below it are the only ones that import etcd's. They export what the
// project uses, under names and signatures that do not depend on etcd's version.
//
// Where 3.4 and 3.5 differ, a package has the files v34.go and v35.go, which export the same names.
// scripts/with-go sets the build tag etcd35 if the installed sources need it.
package etcd
