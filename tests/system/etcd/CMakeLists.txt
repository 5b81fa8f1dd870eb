# The etcd transport, compared with etcd and used by etcd's clients.
# The gRPC client is a package of Debian's own Python. One call of LargeLease deletes 100,000 keys.
kvhost_add_python_tests(DEBIAN_PYTHON BUSY "LargeLease$")
