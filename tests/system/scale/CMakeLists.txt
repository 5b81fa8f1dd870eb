# The counts and time limits that a large database would outgrow. The release check runs
# operator_tasks.py.
kvhost_add_python_tests()
