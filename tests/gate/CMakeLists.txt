# Gives the label `gate` to the tests in tests.txt. ctest does this when it starts, because only then
# are the tests of the Catch2 programs known.
file(CONFIGURE OUTPUT label.cmake @ONLY CONTENT [[
file(STRINGS "@CMAKE_CURRENT_SOURCE_DIR@/tests.txt" names REGEX "^[^#]" ENCODING UTF-8)
foreach(name IN LISTS names)
  set_tests_properties("${name}" PROPERTIES LABELS gate)
endforeach()
]])
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/label.cmake)
