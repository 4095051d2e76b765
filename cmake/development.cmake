# The development build (KVASIR_DEV): each file is compiled alone, with assertions, on top of a precompiled header.
#
# Parsing the shared headers is three quarters of a file's compile time. Clang loads a precompiled header lazily and g++ does not,
# so clang needs about half the time here.
set(KVASIR_UNITY OFF)
set(KVASIR_LTO OFF)
set(KVASIR_CHECKED ON)
set(KVASIR_OPTIMIZE -O1)
add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)

find_program(KVASIR_GOLD ld.gold)
if(KVASIR_GOLD)
  add_link_options(-fuse-ld=gold)
endif()
# A thin archive names its members instead of copying them.
set(CMAKE_CXX_ARCHIVE_CREATE "<CMAKE_AR> qcT <TARGET> <OBJECTS>")
set(CMAKE_CXX_ARCHIVE_APPEND "<CMAKE_AR> qT <TARGET> <OBJECTS>")
set(CMAKE_CXX_ARCHIVE_FINISH "")

include(${CMAKE_CURRENT_LIST_DIR}/precompile.cmake)
