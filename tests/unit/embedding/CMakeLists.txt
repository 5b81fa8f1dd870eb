# A program of its own, because other tests install the handler whose absence it checks.
if(TARGET kvhost_client AND TARGET kvhost_test_support)
  kvhost_add_test(test_embedding FOLDERS . LIBRARIES kvhost::client kvhost_test_support)
endif()
