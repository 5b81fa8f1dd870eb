# The files in deploy/.
# promtool evaluates every rule for each case.
kvhost_add_python_tests(BUSY "\\.Rules$")
