kvhost_add_test(test_sdk FOLDERS . LIBRARIES kvhost::sdk)
# Clang 14 cannot compile coroutines with this check of UndefinedBehaviorSanitizer (LLVM bug 49689).
target_compile_options(test_sdk PRIVATE $<$<CXX_COMPILER_ID:Clang>:-fno-sanitize=function>)
