# tests/support comes later in the alphabet: its target is named here, and known when it is linked.
if(TARGET kvhost_core)
  kvhost_add_test(test_model CPU_BOUND FOLDERS . LIBRARIES kvhost_test_support LABELS model)
endif()
