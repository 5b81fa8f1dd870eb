# All features together, during random actions of an operator.
kvhost_add_python_tests()
