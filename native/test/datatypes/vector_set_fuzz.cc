// The input is the parts of a saved vector set. Whatever loads must have a valid graph, and keep it while its
// elements are searched for, replaced and removed.
#include <cmath>

#include "datatypes/vector_set/descriptor.h"
#include "persist/type_codec.h"

using namespace kvasir;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  RdbInput in({reinterpret_cast<const char*>(data), size});
  ModuleReader parts(in, 0);
  Collection c{};
  if (!kVectorSetCodec.module->load(parts, &c)) return 0;
  vec::VectorSet& set = vec::VectorSet::of(c);
  set.graph().verify();
  while (set.size() > 0) {
    const vec::Element& element = *set.at_or_after("").key();
    const vec::Id id = element.id;
    const auto found = set.graph().search({.vector = set.graph().vector(id), .count = 2, .effort = 2});
    CHECK(found.size() == std::min<size_t>(set.size(), 2) && !std::isnan(found[0].distance));
    const auto vector = set.format().encode(set.format().decode(set.graph().vector(id), element.range),
                                            vec::SetFormat::Input::kProjected);
    set.put(set.element(found.back().id).name().str(), vector.value_or(set.format().zero()), 4);
    set.remove(id);
    set.graph().verify();
  }
  kVectorSetOps.destroy(c);
  return 0;
}
