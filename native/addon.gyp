# The addon for machines without cmake. Sources and flags are those of CMakeLists.txt.
# scripts/native.mjs copies this file to binding.gyp for a build. Package managers take that name for an install script.
{
  "targets": [
    {
      "target_name": "kvasir",
      "sources": ["<!@(node -e \"import('./scripts/native.mjs').then((native) => console.log(...native.writeUnits()))\")"],
      "include_dirs": ["native/core", "<!(node -p \"require('node-addon-api').include_dir\")"],
      "defines": ["NAPI_VERSION=9", "NAPI_CPP_EXCEPTIONS", "NODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS", "NDEBUG"],
      "cflags!": ["-fno-exceptions"],
      "cflags_cc!": ["-fno-exceptions", "-fno-rtti", "-std=gnu++20"],
      "cflags": ["-O3", "-fno-strict-aliasing", "-ffp-contract=off", "-fvisibility=hidden", "-flto=auto"],
      "cflags_cc": ["-std=c++23", "-fvisibility-inlines-hidden"],
      "ldflags": [
        "-flto=auto", "-Wl,--gc-sections", "-Wl,-z,nodelete",
        "-static-libstdc++", "-static-libgcc", "-Wl,--version-script=../cmake/addon-exports.map"
      ],
      "conditions": [
        ["target_arch=='x64'", {"cflags": ["-march=x86-64-v2"]}]
      ]
    }
  ]
}
