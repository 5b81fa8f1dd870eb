# Watches, reads of the past and undo.
kvhost_add_python_tests()
