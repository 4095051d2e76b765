// The input is XORed over a saved graph. Whatever that gives, the restored graph must be valid and complete.
#include "search/search_fixture.h"

using namespace kvasir;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr const char* kSchema = "SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 M 2";
  constexpr size_t kVectors = 12;
  test::SearchFixture saved(kSchema), loaded(kSchema);
  for (test::SearchFixture* f : {&saved, &loaded}) {
    for (size_t i = 0; i < kVectors; i++)
      f->put(std::to_string(i), {{"v", test::float_bytes({static_cast<float>(i)})}});
  }
  std::string piece;
  search::save_graph_piece(saved.current(), 0, 0, &piece);
  piece += piece;
  piece.resize(std::max(piece.size() / 2, size));
  for (size_t i = 0; i < size; i++) piece[i] = static_cast<char>(static_cast<uint8_t>(piece[i]) ^ data[i]);
  loaded.live.add_saved_graph(0, piece);
  const vec::Graph& graph = *loaded.current().field(0).graph;
  graph.verify();
  CHECK(graph.size() == kVectors && graph.pending() == 0);
  return 0;
}
