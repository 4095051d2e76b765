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

find_program(KVASIR_CCACHE ccache)
if(KVASIR_CCACHE AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_CURRENT_LIST_DIR}/ccache-with-pch.sh ${CMAKE_SOURCE_DIR})
endif()

# precompile(TARGET HEADER...): the standard library and the given headers. Angle brackets keep the clone's path out of the list.
function(precompile target)
  set(headers algorithm array atomic bit cmath cstring deque functional map memory mutex optional span string unordered_map
    unordered_set vector ${ARGN})
  list(TRANSFORM headers REPLACE "(.+)" "<\\1>")
  target_precompile_headers(${target} PRIVATE ${headers})
endfunction()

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
