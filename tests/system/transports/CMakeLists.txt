# Replies, errors, addresses and pipelining on the transports.
kvhost_add_python_tests()
