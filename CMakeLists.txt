cmake_minimum_required(VERSION 4.4)
project(kvasir CXX)

# conda-forge's cross compiler for arm64 is older. The container image has GCC 14, and builds with node-gyp.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16 AND NOT CMAKE_CROSSCOMPILING)
  message(FATAL_ERROR "Kvasir needs GCC 16 or later; ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# There are no modules, and the scan for them would keep files out of unity builds.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

option(KVASIR_ADDON "Build the Node addon" ON)
option(KVASIR_TESTS "Build the C++ tests" OFF)
option(KVASIR_FUZZ "Build the fuzzers (needs clang)" OFF)
option(KVASIR_BENCH "Build kvasir-load, the benchmark's load generator" OFF)
option(KVASIR_LTO "Link-time optimisation in Release builds" ON)
option(KVASIR_UNITY "Compile files several at a time" ON)
option(KVASIR_CHECKED "Evaluate DCHECK and verify invariants; implied by tests, fuzzers and sanitizers" OFF)
option(KVASIR_DEV "The development build: quick to rebuild, with DCHECK" OFF)
set(KVASIR_SANITIZE "" CACHE STRING "Sanitizers for everything built, e.g. address,undefined")

add_compile_options(-Wall -Wextra -Werror=switch -Wno-unused-parameter -fno-strict-aliasing)
# A fused multiply-add rounds once instead of twice, so an arm64 replica would compute other scores than its x86-64 primary.
add_compile_options(-ffp-contract=off)
set(KVASIR_OPTIMIZE "-O3" CACHE STRING "Optimisation in Release builds")
if(KVASIR_DEV)
  include(cmake/development.cmake)
endif()
set(CMAKE_CXX_FLAGS_RELEASE "${KVASIR_OPTIMIZE} -DNDEBUG")
# The baseline every prebuilt binary runs on; faster instruction sets only behind run-time dispatch.
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  set(KVASIR_X64_BASELINE -march=x86-64-v2 CACHE STRING "Compiler flag for the x86-64 baseline")
  add_compile_options(${KVASIR_X64_BASELINE})
endif()
if(KVASIR_CHECKED OR KVASIR_TESTS OR KVASIR_FUZZ OR KVASIR_SANITIZE)
  set(KVASIR_CHECKED ON)
  add_compile_definitions(KVASIR_CHECKED=1)
else()
  # A failed CHECK names its file without the folder of the build machine.
  add_compile_options("-fmacro-prefix-map=${CMAKE_SOURCE_DIR}/=")
endif()
if(KVASIR_SANITIZE)
  # A finding of UndefinedBehaviorSanitizer ends the program. The checks then also compile to less code.
  add_compile_options(-fsanitize=${KVASIR_SANITIZE} -fno-sanitize-recover=undefined -fno-omit-frame-pointer -g1 -O1)
  add_link_options(-fsanitize=${KVASIR_SANITIZE})
  add_compile_definitions(KVASIR_PLAIN_MALLOC=1)
elseif(CMAKE_BUILD_TYPE STREQUAL "Release" AND KVASIR_LTO AND NOT KVASIR_FUZZ)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
endif()

if(KVASIR_FUZZ)
  # A fuzzer follows the coverage of all code, not of its own file alone.
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

# One list of sources for cmake and node-gyp: native/sources.txt.
file(STRINGS native/sources.txt KVASIR_SOURCES REGEX "^[^#]")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS native/sources.txt native/units.txt)
list(REMOVE_DUPLICATES KVASIR_SOURCES)
set(CORE_SOURCES ${KVASIR_SOURCES})
set(ADDON_SOURCES ${KVASIR_SOURCES})
list(FILTER CORE_SOURCES INCLUDE REGEX "^native/core/")
list(FILTER ADDON_SOURCES INCLUDE REGEX "^native/addon/")

if(KVASIR_UNITY)
  file(STRINGS native/units.txt UNIT_RULES REGEX "^[^#]")
  foreach(source ${KVASIR_SOURCES})
    string(REGEX REPLACE "^native/(core/)?([a-z]+)/.*" "\\2" unit ${source})
    foreach(rule ${UNIT_RULES})
      string(REGEX REPLACE ".* " "^native/" pattern ${rule})
      if(source MATCHES ${pattern})
        string(REGEX REPLACE " .*" "" unit ${rule})
        break()
      endif()
    endforeach()
    if(NOT unit STREQUAL "-")
      set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${unit})
    endif()
  endforeach()
endif()

find_package(Threads REQUIRED)
if(KVASIR_DEV OR KVASIR_SANITIZE)
  include(cmake/lower-layers.cmake)
endif()
add_library(kvasir_core STATIC ${CORE_SOURCES})
set_target_properties(kvasir_core PROPERTIES UNITY_BUILD ${KVASIR_UNITY} UNITY_BUILD_MODE GROUP)
target_include_directories(kvasir_core PUBLIC native/core)
target_link_libraries(kvasir_core PUBLIC Threads::Threads ${CMAKE_DL_LIBS})
if(KVASIR_DEV)
  precompile(kvasir_lower dict/dict.h types/listpack.h types/type.h)
  precompile(kvasir_core state/core.h)
elseif(KVASIR_SANITIZE MATCHES "address" AND NOT KVASIR_FUZZ)
  # Optimising instrumented code more than doubles its compile time, and the tests' loops are in the lower layers.
  target_compile_options(kvasir_core PRIVATE -O0)
endif()

if(KVASIR_ADDON)
  find_program(KVASIR_NODE node REQUIRED)
  # cmake-js sets CMAKE_JS_INC; a plain `cmake -S . -B build` asks the two header packages itself.
  if(NOT CMAKE_JS_INC)
    execute_process(COMMAND ${KVASIR_NODE} -p "require('node-api-headers').include_dir"
      WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE CMAKE_JS_INC OUTPUT_STRIP_TRAILING_WHITESPACE
      COMMAND_ERROR_IS_FATAL ANY)
  endif()
  execute_process(COMMAND ${KVASIR_NODE} -p "require('node-addon-api').include_dir"
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE NODE_ADDON_API_INC OUTPUT_STRIP_TRAILING_WHITESPACE
    COMMAND_ERROR_IS_FATAL ANY)
  # uv.h comes with Node itself: beside the running binary.
  execute_process(COMMAND ${KVASIR_NODE} -p "require('path').resolve(process.execPath,'../../include/node')"
    OUTPUT_VARIABLE NODE_OWN_INC OUTPUT_STRIP_TRAILING_WHITESPACE)
  find_path(UV_INC uv.h HINTS ${NODE_OWN_INC} /usr/include/node REQUIRED)
  add_library(kvasir SHARED ${ADDON_SOURCES} ${CMAKE_JS_SRC})
  set_target_properties(kvasir PROPERTIES PREFIX "" SUFFIX ".node" UNITY_BUILD ${KVASIR_UNITY} UNITY_BUILD_MODE GROUP)
  target_include_directories(kvasir PRIVATE native/core)
  target_include_directories(kvasir SYSTEM PRIVATE ${NODE_ADDON_API_INC} ${CMAKE_JS_INC} ${UV_INC})
  target_compile_definitions(kvasir PRIVATE NAPI_VERSION=9 NAPI_CPP_EXCEPTIONS NODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS
    NODE_GYP_MODULE_NAME=kvasir)
  target_link_libraries(kvasir PRIVATE kvasir_core ${CMAKE_JS_LIB})
  # nodelete: Node unloads an addon when the worker that loaded it ends, but the background thread lives on.
  target_link_options(kvasir PRIVATE -Wl,--gc-sections -Wl,-z,nodelete)
  # The addon has its own C++ runtime, because the one that Node loads may be older than the compiler's. Sanitizers must
  # intercept the runtime's functions, so they need the shared one.
  if(NOT KVASIR_SANITIZE)
    target_link_options(kvasir PRIVATE -static-libstdc++ -static-libgcc
      -Wl,--version-script=${CMAKE_SOURCE_DIR}/cmake/addon-exports.map)
  endif()
  if(KVASIR_DEV)
    precompile(kvasir engine/engine.h napi.h)
  endif()
  if(KVASIR_CHECKED)
    # The addon is mostly glue, and optimising it would double its compile time.
    target_compile_options(kvasir PRIVATE -O0)
    if(CMAKE_CROSSCOMPILING AND NOT KVASIR_SANITIZE)
      # At -O0 zig enables UndefinedBehaviorSanitizer, whose runtime the addon lacks.
      target_compile_options(kvasir PRIVATE -fno-sanitize=undefined)
    endif()
  endif()
endif()

if(KVASIR_TESTS OR KVASIR_FUZZ)
  enable_testing()
  add_subdirectory(native/test)
endif()
if(KVASIR_BENCH OR KVASIR_TESTS)
  add_subdirectory(native/bench)
endif()
