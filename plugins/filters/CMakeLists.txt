add_subdirectory(quota)
