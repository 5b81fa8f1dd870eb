# Encryption at rest on running nodes.
kvhost_add_python_tests()
