kvhost_add_test(test_tidy FOLDERS .)
