if(TARGET kvhost_test_support)
  kvhost_add_test(test_encryption FOLDERS . LIBRARIES kvhost_test_support LABELS engine)
  add_test(NAME "encryption: openssl decrypts the fixture by the format's page"
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/openssl_test.sh ${PROJECT_SOURCE_DIR})
  set_tests_properties("encryption: openssl decrypts the fixture by the format's page"
    PROPERTIES LABELS engine TIMEOUT 60 SKIP_RETURN_CODE 77)
  if(TARGET manual_embed)
    add_dependencies(test_encryption manual_embed)
    add_test(NAME "encryption: the engine alone needs no OpenSSL"
      COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/linking_test.sh $<TARGET_FILE:manual_embed>
        $<TARGET_FILE:test_encryption>)
  endif()
endif()
