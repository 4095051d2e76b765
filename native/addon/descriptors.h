// Opens files that the core will close. src/native/descriptors.ts says why node:fs cannot do it.
#pragma once

#include <napi.h>

namespace kvasir {

void define_descriptor_functions(Napi::Env env, Napi::Object exports);

}  // namespace kvasir
