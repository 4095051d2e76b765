# The development build (KVASIR_DEV): with assertions and precompiled headers, and without link-time optimisation.
#
# Clang loads a precompiled header lazily, so it can compile each file alone. g++ reads all of it for each file, so it keeps
# the large units, and does not optimise them.
set(KVASIR_LTO OFF)
set(KVASIR_CHECKED ON)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(KVASIR_UNITY OFF)
  set(KVASIR_OPTIMIZE -O1)
else()
  set(KVASIR_OPTIMIZE -O0)
  # Without optimisation it warns of branches that a constant length rules out.
  add_compile_options(-Wno-stringop-overread)
endif()
add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)

find_program(KVASIR_GOLD ld.gold)
# With g++'s objects, gold gives a file-local thread_local of the initial-exec model the wrong offset.
if(KVASIR_GOLD AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  add_link_options(-fuse-ld=gold)
endif()
# A thin archive names its members instead of copying them.
set(CMAKE_CXX_ARCHIVE_CREATE "<CMAKE_AR> qcT <TARGET> <OBJECTS>")
set(CMAKE_CXX_ARCHIVE_APPEND "<CMAKE_AR> qT <TARGET> <OBJECTS>")
set(CMAKE_CXX_ARCHIVE_FINISH "")

include(${CMAKE_CURRENT_LIST_DIR}/precompile.cmake)
