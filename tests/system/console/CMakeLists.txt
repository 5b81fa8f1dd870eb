# The web console in a browser.
kvhost_add_python_tests()
