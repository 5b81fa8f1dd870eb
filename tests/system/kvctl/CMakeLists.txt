# kvctl's checks, imports, arguments and output.
kvhost_add_python_tests()
