# Precompiled headers, for the targets that are declared after this file is included.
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
