#include "base/system/stack_trace.h"

#include <dlfcn.h>
#include <elf.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
#include <unwind.h>

#include <cstdint>
#include <cstdio>
#include <cstring>
#include <span>

namespace kvasir {

namespace {

constexpr int kMaxStackFrames = 100;

// The symbol table in the file of this code. dladdr() knows only exported names, and ours are hidden.
class OwnSymbols {
 public:
  // Maps the file now, because an upgrade may replace it before a crash.
  void load() {
    Dl_info info{};
    if (base_ != nullptr || dladdr(reinterpret_cast<void*>(&write_stack_trace), &info) == 0) return;
    base_ = static_cast<char*>(info.dli_fbase);
    const int fd = open(info.dli_fname, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    const auto size = static_cast<size_t>(lseek(fd, 0, SEEK_END));
    const void* const file = mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
    close(fd);
    if (file != MAP_FAILED) find_table(static_cast<const char*>(file), size);
  }

  // Fills in the function that contains `address`, if it is one of ours.
  void resolve(const char* address, Dl_info* info) const {
    if (info->dli_fbase != base_) return;
    const auto offset = static_cast<uint64_t>(address - base_);
    for (const Elf64_Sym& symbol : symbols_) {
      if (ELF64_ST_TYPE(symbol.st_info) != STT_FUNC || offset - symbol.st_value >= symbol.st_size) continue;
      info->dli_sname = names_ + symbol.st_name;
      return;
    }
  }

 private:
  void find_table(const char* file, size_t size) {
    if (size < sizeof(Elf64_Ehdr) || memcmp(file, ELFMAG, SELFMAG) != 0) return;
    const auto& header = *reinterpret_cast<const Elf64_Ehdr*>(file);
    if (header.e_shoff + header.e_shnum * sizeof(Elf64_Shdr) > size) return;
    const std::span<const Elf64_Shdr> sections(reinterpret_cast<const Elf64_Shdr*>(file + header.e_shoff),
                                               header.e_shnum);
    for (const Elf64_Shdr& section : sections) {
      if (section.sh_type != SHT_SYMTAB || section.sh_link >= sections.size()) continue;
      symbols_ = {reinterpret_cast<const Elf64_Sym*>(file + section.sh_offset),
                  section.sh_size / sizeof(Elf64_Sym)};
      names_ = file + sections[section.sh_link].sh_offset;
    }
  }

  char* base_ = nullptr;
  std::span<const Elf64_Sym> symbols_;
  const char* names_ = nullptr;
};

OwnSymbols own_symbols;

struct StackWalk {
  int fd, frames;
};

_Unwind_Reason_Code write_stack_frame(_Unwind_Context* context, void* argument) {
  auto& walk = *static_cast<StackWalk*>(argument);
  int interrupted = 0;
  const uintptr_t ip = _Unwind_GetIPInfo(context, &interrupted);
  if (ip == 0) return _URC_END_OF_STACK;
  // Looks up the byte before a return address, because the address itself may lie in the next function.
  char* const address = reinterpret_cast<char*>(interrupted != 0 ? ip : ip - 1);
  Dl_info info{};
  char line[1024];
  if (dladdr(address, &info) == 0) {
    snprintf(line, sizeof line, "#%d %p\n", walk.frames, static_cast<void*>(address));
  } else {
    own_symbols.resolve(address, &info);
    snprintf(line, sizeof line, "#%d %.500s %.400s(+%#tx)\n", walk.frames,
             info.dli_sname == nullptr ? "?" : info.dli_sname, info.dli_fname,
             address - static_cast<char*>(info.dli_fbase));
  }
  const bool written = write(walk.fd, line, strlen(line)) > 0;
  return written && ++walk.frames < kMaxStackFrames ? _URC_NO_REASON : _URC_END_OF_STACK;
}

}  // namespace

void prepare_stack_trace() {
  own_symbols.load();
  _Unwind_Backtrace([](_Unwind_Context*, void*) { return _URC_END_OF_STACK; }, nullptr);
}

void write_stack_trace(int fd) {
  StackWalk walk{fd, 0};
  _Unwind_Backtrace(write_stack_frame, &walk);
}

}  // namespace kvasir
