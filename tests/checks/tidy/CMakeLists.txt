kvhost_add_test(test_tidy CPU_BOUND FOLDERS .)
# It searches the source files and runs no code of the product.
target_compile_options(test_tidy PRIVATE -fno-sanitize=all)
