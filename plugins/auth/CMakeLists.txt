add_subdirectory(jwt)
add_subdirectory(static)
