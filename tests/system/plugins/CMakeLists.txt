# Services, filters, quotas, and the replacement of plugins in a running node.
kvhost_add_python_tests()
