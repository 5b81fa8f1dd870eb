# The manual's configurations of proxies, and the programs of its guide for applications.
kvhost_add_python_tests(DEBIAN_PYTHON)
