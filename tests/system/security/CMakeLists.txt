# Logins, grants, TLS, protected mode and the audit log.
kvhost_add_python_tests()
