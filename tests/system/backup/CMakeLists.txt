# Backups, restores and point-in-time recovery.
# rclone derives its key at each call.
kvhost_add_python_tests(BUSY "\\.Encrypted|Rclone$")
