# Real programs against the RESP transport: redis-server beside it, and clients that nobody here wrote.
find_program(REDIS_SERVER redis-server)
find_program(PYTHON3 NAMES python3 PATHS /usr/bin NO_DEFAULT_PATH)
if(TARGET kvhost AND TARGET transport-resp)
  if(REDIS_SERVER AND PYTHON3)
    # KVHOST_RESP_SECONDS=600 makes the run a long one, with new sequences.
    add_test(NAME "resp: replies are those of redis-server"
      COMMAND ${PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/differential.py ${CMAKE_BINARY_DIR} --seconds 8)
    add_test(NAME "resp: clients"
      COMMAND ${PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/clients.py ${CMAKE_BINARY_DIR})
    # --idle 9990 is the long run.
    add_test(NAME "resp: hostile clients"
      COMMAND ${PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/hostile.py ${CMAKE_BINARY_DIR})
    set_tests_properties("resp: replies are those of redis-server" "resp: clients"
                         "resp: hostile clients"
      PROPERTIES TIMEOUT 600)
  else()
    message(WARNING "redis-server or /usr/bin/python3 is missing: the RESP transport is not compared "
                    "with Redis. scripts/install-deps installs them.")
  endif()
endif()
