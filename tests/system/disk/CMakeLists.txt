# Full disks, missing and corrupt files, and their repair.
kvhost_add_python_tests()
