# Leases and locks.
kvhost_add_python_tests()
