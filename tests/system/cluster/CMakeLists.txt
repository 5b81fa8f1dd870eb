# Membership, identity, readiness and clocks.
kvhost_add_python_tests()
