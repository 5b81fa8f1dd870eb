# ctest reads this after it has discovered the tests. Under a sanitizer, the import needs a whole
# core to parse its 8 MiB before the test stops waiting.
set_tests_properties("kvctl_test:kvctl import: a slow node is not sent more than it can take in time"
  PROPERTIES RUN_SERIAL TRUE)
