# Real programs against the RESP transport: redis-server beside it, and clients that nobody here wrote.
find_program(REDIS_SERVER redis-server)
find_program(PYTHON3 NAMES python3 PATHS /usr/bin NO_DEFAULT_PATH)
if(TARGET kvhost AND TARGET transport-resp)
  if(REDIS_SERVER AND PYTHON3)
    # KVHOST_RESP_SECONDS=600 makes the run a long one, with new sequences.
    add_test(NAME "resp: replies are those of redis-server"
      COMMAND ${PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/differential.py ${CMAKE_BINARY_DIR} --seconds 8)
    set(valkey ${PROJECT_SOURCE_DIR}/build/tools/valkey/bin/valkey-server)
    if(EXISTS ${valkey})
      add_test(NAME "resp: replies are those of Valkey" COMMAND ${PYTHON3}
        ${CMAKE_CURRENT_SOURCE_DIR}/differential.py ${CMAKE_BINARY_DIR} --seconds 8 --valkey ${valkey})
      set_tests_properties("resp: replies are those of Valkey" PROPERTIES TIMEOUT 600)
    else()
      kvhost_add_skipped_test("resp: replies are those of Valkey"
        "Valkey is not installed; run scripts/install-test-tools")
    endif()
    add_test(NAME "resp: clients"
      COMMAND ${PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/clients.py ${CMAKE_BINARY_DIR})
    set(newer_python ${PROJECT_SOURCE_DIR}/build/tools/redis-py/bin/python)
    if(EXISTS ${newer_python})
      add_test(NAME "resp: redis-py over RESP3"
        COMMAND ${newer_python} ${CMAKE_CURRENT_SOURCE_DIR}/clients.py ${CMAKE_BINARY_DIR} --resp3)
    else()
      kvhost_add_skipped_test("resp: redis-py over RESP3"
        "no redis-py that speaks RESP3 is installed; run scripts/install-test-tools")
    endif()
    # --idle 9990 is the long run.
    add_test(NAME "resp: hostile clients"
      COMMAND ${PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/hostile.py ${CMAKE_BINARY_DIR})
    set_tests_properties("resp: replies are those of redis-server" "resp: clients"
                         "resp: redis-py over RESP3" "resp: hostile clients"
      PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77)
    # It limits the latency of a bystander, which other tests would add to.
    set_tests_properties("resp: hostile clients" PROPERTIES RUN_SERIAL TRUE)
  else()
    kvhost_add_skipped_test("resp: all tests" "redis-server or /usr/bin/python3 is not installed")
  endif()
endif()
