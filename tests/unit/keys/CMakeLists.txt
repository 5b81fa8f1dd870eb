if(TARGET key-file AND TARGET kvhost_host)
  kvhost_add_test(test_keys FOLDERS . LIBRARIES kvhost::host kvhost_key_lines ${CMAKE_DL_LIBS})
  target_include_directories(test_keys PRIVATE ${PROJECT_SOURCE_DIR}/host/src)
  target_compile_definitions(test_keys PRIVATE "KEY_PLUGINS=\"$<TARGET_FILE_DIR:key-file>\""
    "CARELESS_PLUGINS=\"$<TARGET_FILE_DIR:test-plugin-careless>\"")
  add_dependencies(test_keys key-file key-command leveled test-plugin-careless)
endif()
