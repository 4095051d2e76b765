// Pinned strings, spill files, and the encoding of long strings in blocks.
#include "base/strings/string_pin.h"

#include <sys/statvfs.h>

#include <cerrno>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/math/rng.h"
#include "base/memory/memory_account.h"
#include "base/threads/background.h"
#include "check.h"
#include "persist/files/chunk_coder.h"
#include "persist/rdb/rdb_io.h"

using namespace kvasir;

namespace {

using Account = SnapshotMemory::Account;

std::shared_ptr<SnapshotMemory> budget(size_t limit, const char* directory = "/tmp") {
  auto memory = std::make_shared<SnapshotMemory>();
  memory->set_limit(limit);
  memory->set_directory(directory);
  return memory;
}

std::string noise(Rng& rng, size_t size, unsigned alphabet = 256) {
  std::string bytes(size, '\0');
  for (char& c : bytes) c = static_cast<char>(rng.below(alphabet));
  return bytes;
}

bool reads_as(const StringPin& pin, const std::string& expected) {
  std::string bytes(expected.size(), '\0');
  return pin.read(0, bytes.size(), bytes.data()) && bytes == expected;
}

// Writes as SETRANGE does, at an offset within the string or at its end.
StrBuf* write_range(StrBuf* buffer, size_t offset, const std::string& part) {
  const size_t size = std::max(buffer->size(), offset + part.size());
  buffer = StringPin::ensure_capacity(buffer, size);
  buffer->set_size(size);
  StringPin::preserve(buffer, offset, part.size());
  memcpy(buffer->data() + offset, part.data(), part.size());
  return buffer;
}

}  // namespace

TEST(a_small_write_copies_one_page) {
  const auto memory = budget(size_t{32} << 20);
  const std::string text(size_t{4} << 20, 'x');
  const StrRef buffer(StrBuf::copy_of(text));
  const StringPin first(buffer.get(), memory.get()), second(buffer.get(), memory.get());
  CHECK(write_range(buffer.get(), 100000, "y") == buffer.get());
  const size_t page_tables = 2 * text.size() / 4096 * sizeof(std::shared_ptr<char>);
  CHECK(memory->used() > page_tables + 4096 && memory->used() < page_tables + 8192);
  CHECK(reads_as(first, text) && reads_as(second, text));
}

TEST(an_orphan_moves_from_used_memory_to_the_budget_and_then_to_disk) {
  const auto memory = budget(size_t{1} << 20);
  Rng rng(1);
  const std::string text = noise(rng, 3000001);
  const size_t before = mem_used();
  {
    const StringPin pin(StrRef(StrBuf::copy_of(text)).get(), memory.get());
    CHECK_EQ(mem_used(), before);
    background_drain();
    CHECK(memory->used() > text.size() && memory->should_spill());
    while (StringPin::spill_orphan(memory.get())) {
    }
    background_drain();
    CHECK(memory->used() < text.size() / 100);
    CHECK_EQ(memory->bytes(Account::kSpilled), text.size());
    CHECK(reads_as(pin, text));
  }
  CHECK_EQ(mem_used(), before);
  CHECK_EQ(memory->used() + memory->bytes(Account::kSpilled), size_t{0});
}

TEST(data_stays_in_memory_if_it_cannot_be_spilled) {
  const auto memory = budget(1, "/dev/null");
  const std::string text(100000, 'x');
  const StrRef buffer(StrBuf::copy_of(text));
  const StringPin pin(buffer.get(), memory.get());
  write_range(buffer.get(), 0, std::string(text.size(), 'y'));
  background_drain();
  CHECK_EQ(memory->take_spill_error(), ENOTDIR);
  CHECK(memory->used() > text.size());
  CHECK(reads_as(pin, text));
}

TEST(spill_files_leave_room_for_the_rest_of_the_data_set) {
  struct statvfs disk{};
  CHECK_EQ(statvfs("/tmp", &disk), 0);
  const size_t data_set = 2 * disk.f_bavail * disk.f_frsize;
  MemoryAccount::current().compression.plain_bytes += static_cast<int64_t>(data_set);
  for (const size_t spilled : {size_t{0}, data_set}) {
    const auto memory = budget(1);
    const SnapshotCharge earlier(memory.get(), Account::kSpilled, spilled);
    const SpillExtent extent = memory->spill(Slice("more"));
    background_drain();
    CHECK_EQ(memory->take_spill_error(), spilled == 0 ? ENOSPC : 0);
    CHECK(spilled != 0 || extent.fetch());
  }
  background_drain();
  MemoryAccount::current().compression.plain_bytes -= static_cast<int64_t>(data_set);
}

TEST(the_spill_queue_is_full_until_its_data_is_written_or_dropped) {
  for (const bool dropped : {false, true}) {
    const auto memory = budget(size_t{1} << 20);
    std::promise<void> disk;
    run_on_spill_thread([stall = disk.get_future().share()] { stall.wait(); });
    const std::string text(200000, 'x');
    std::string read(text.size(), '\0');
    const SpillExtent first = memory->spill(text);
    CHECK(memory->has_queue_room());
    SpillExtent second = memory->spill(text);
    CHECK(!memory->has_queue_room());
    CHECK(second.read(0, read.size(), read.data()) && read == text);
    if (dropped) second = {};
    CHECK_EQ(memory->has_queue_room(), dropped);
    disk.set_value();
    background_drain();
    CHECK(memory->has_queue_room());
    CHECK(memory->used() < 1000);

    CHECK(!first.fetch());
    background_drain();
    CHECK(memory->collect_reads() && first.fetch());
    read.assign(text.size(), '\0');
    CHECK(first.read(0, read.size(), read.data()) && read == text);
  }
}

TEST(pins_of_different_ages_are_read_while_the_string_changes) {
  const size_t before = mem_used();
  for (uint64_t seed = 1; seed <= 20; seed++) {
    const auto memory = budget(seed % 2 == 0 ? 1 : size_t{32} << 20);
    Rng rng(seed);
    StrBuf* buffer =
        StrBuf::copy_of(noise(rng, StringPin::kMinEditedSize + rng.below(rng.below(2) == 0 ? 8000 : 200000)));
    std::atomic<int> wrong{0};
    std::vector<std::thread> readers;
    for (int i = 0; i < 100; i++) {
      if (i % 25 == 0) {
        readers.emplace_back(
            [&wrong, pin = std::make_unique<StringPin>(buffer, memory.get()), text = buffer->slice().str()] {
              for (int round = 0; round < 50; round++) wrong += reads_as(*pin, text) ? 0 : 1;
            });
      }
      const size_t offset = rng.below(3) == 0 ? buffer->size() : rng.below(buffer->size());
      buffer = write_range(buffer, offset, noise(rng, 1 + rng.below(20000)));
    }
    buffer->release();
    while (StringPin::spill_orphan(memory.get())) {
    }
    for (std::thread& reader : readers) reader.join();
    CHECK_EQ(wrong.load(), 0);
    background_drain();
    CHECK_EQ(memory->used(), size_t{0});
  }
  CHECK_EQ(mem_used(), before);
  background_drain();
}

TEST(long_strings_are_compressed_in_blocks) {
  Rng rng(2);
  const std::string random = noise(rng, (size_t{5} << 20) + 1), text = noise(rng, size_t{2} << 20, 2);
  // The three values are incompressible, compressed in one pass, and compressed in two passes.
  for (const std::string& value : {random, text, random + text}) {
    const auto memory = budget(1);
    Chunk chunk(memory.get());
    chunk.append_pinned({chunk.pin(StrRef(StrBuf::copy_of(value)).get()), 0, value.size(), false});
    chunk.strings.push_back({0, value.size()});
    chunk.bytes = value;
    chunk.park();
    CHECK(chunk.bytes.empty());
    std::string file, scratch;
    ChunkCoder coder(true, false, [&](Slice bytes) {
      file.append(bytes.data, bytes.size);
      return true;
    });
    CHECK(coder.code(chunk));
    CHECK_EQ(file.size() < 2 * value.size(), value != random);
    RdbInput in(file);
    for (int i = 0; i < 2; i++) {
      Slice read;
      CHECK(in.string(&read, &scratch) && read == Slice(value));
    }
    CHECK_EQ(in.left(), size_t{0});
  }
  background_drain();
}

TEST_MAIN()
