# Gives the label `gate` to the tests in tests.txt. ctest does this when it starts, because only then
# are the tests of the Catch2 programs known.
file(CONFIGURE OUTPUT label.cmake @ONLY CONTENT [[
file(STRINGS "@CMAKE_CURRENT_SOURCE_DIR@/tests.txt" names REGEX "^[^#]" ENCODING UTF-8)
foreach(name IN LISTS names)
  # Catch2 2 drops the space after a program's name.
  string(REGEX REPLACE "^([a-z_]+): (.*)" "\\1:\\2" without_space "${name}")
  set_tests_properties("${name}" "${without_space}" PROPERTIES LABELS gate)
endforeach()
]])
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/label.cmake)
