# A selection is a set of tests that scripts/test can build and run without the others. The target
# kvhost_NAME_tests builds them, and tests/NAME.regex in the build directory matches their names.
function(kvhost_add_selection name)
  add_custom_target(kvhost_${name}_tests)
  file(GENERATE OUTPUT ${name}.regex CONTENT "$<JOIN:$<TARGET_PROPERTY:kvhost_${name}_tests,PATTERNS>,|>")
endfunction()

# kvhost_select(NAME REGEX [target…]): adds the tests whose names begin with REGEX and need the targets.
function(kvhost_select name regex)
  set_property(TARGET kvhost_${name}_tests APPEND PROPERTY PATTERNS "^${regex}")
  foreach(target IN LISTS ARGN)
    if(TARGET ${target})
      add_dependencies(kvhost_${name}_tests ${target})
    endif()
  endforeach()
endfunction()

# kvhost_select_folders(NAME REGEX): adds all tests of the folders that match.
function(kvhost_select_folders name regex)
  list(FILTER folders INCLUDE REGEX "${regex}")
  foreach(folder IN LISTS folders)
    get_directory_property(programs DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
    foreach(program IN LISTS programs)
      # Catch2 registers the second name as a failing test if the program is missing.
      kvhost_select(${name} "${program}:|^${program}_NOT_BUILT" ${program})
    endforeach()
    # The last name is that of the skip which stands for an empty folder.
    get_directory_property(tests DIRECTORY ${folder} TESTS)
    foreach(test IN LISTS tests ITEMS tests/${folder})
      kvhost_select(${name} "${test}$")
    endforeach()
  endforeach()
endfunction()

# The planted race shows that ThreadSanitizer works. Some of the tests load the node's plugins.
kvhost_add_selection(in_process)
kvhost_select_folders(in_process "^(unit/|model$)")
kvhost_select(in_process "scripts: ThreadSanitizer" planted_race kvhost_node)
