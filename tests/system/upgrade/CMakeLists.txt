# Clusters whose members run different releases.
kvhost_add_python_tests()
