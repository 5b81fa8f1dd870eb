# Membership, identity, readiness, clocks, addresses and slow links.
kvhost_add_python_tests()
