# Moves the layers below state/ out of CORE_SOURCES into kvasir_lower, which can have its own flags and precompiled header.
set(LOWER_LAYERS "^native/core/(base|simd|dict|resp|replog|types|keyspace|persist)/")
set(LOWER_SOURCES ${CORE_SOURCES})
list(FILTER LOWER_SOURCES INCLUDE REGEX ${LOWER_LAYERS})
list(FILTER CORE_SOURCES EXCLUDE REGEX ${LOWER_LAYERS})
add_library(kvasir_lower OBJECT ${LOWER_SOURCES})
set_target_properties(kvasir_lower PROPERTIES UNITY_BUILD ${KVASIR_UNITY} UNITY_BUILD_MODE GROUP)
target_include_directories(kvasir_lower PRIVATE native/core)
list(APPEND CORE_SOURCES $<TARGET_OBJECTS:kvasir_lower>)
