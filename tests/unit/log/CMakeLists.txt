if(TARGET kvhost_test_support)
  # The fuzz target's corpus replays here; scripts/fuzz builds the same file with libFuzzer.
  kvhost_add_test(test_log FOLDERS . LIBRARIES kvhost_test_support
    APART log_writer_test.cpp)
  target_sources(test_log PRIVATE ${PROJECT_SOURCE_DIR}/tests/fuzz/log_reader_fuzz.cpp)
endif()
