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

# Moves the layers below state/ out of the list `sources` into kvasir_lower, so that a change in state/ does not compile them again.
function(split_lower_layers sources)
  set(pattern "^native/core/(base|simd|dict|resp|replog|types|keyspace|persist)/")
  set(lower ${${sources}})
  list(FILTER lower INCLUDE REGEX ${pattern})
  list(FILTER ${sources} EXCLUDE REGEX ${pattern})
  add_library(kvasir_lower OBJECT ${lower})
  target_include_directories(kvasir_lower PRIVATE native/core)
  precompile(kvasir_lower dict/dict.h types/listpack.h types/type.h)
  set(${sources} ${${sources}} $<TARGET_OBJECTS:kvasir_lower> PARENT_SCOPE)
endfunction()
