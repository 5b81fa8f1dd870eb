if(TARGET kvhost_findings)
  kvhost_add_test(test_diagnosis FOLDERS . LIBRARIES kvhost::diagnosis)
endif()
