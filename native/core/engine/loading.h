// A file, or what arrives of one, that is being loaded while the loop goes on: clients are served what may be
// served meanwhile.
//
// What arrives may be loaded aside, into a keyspace of its own, so that the old data are there until the new
// ones are complete; clients may go on to be served from them.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/slice.h"
#include "persist/load_types.h"

namespace kvasir {

class Engine;
class Keyspace;
class RdbLoader;

class Loading {
 public:
  explicit Loading(Engine* engine);
  ~Loading();
  Loading(const Loading&) = delete;
  Loading& operator=(const Loading&) = delete;

  // Begins with a file; everything but what `options` says comes from the settings. Returns errno, 0 on
  // success. Precondition: !active().
  int begin(const std::string& path, RdbLoadOptions options);
  [[nodiscard]] bool active() const { return loader_ != nullptr || expects_pushes_; }
  // run() has nothing to do.
  [[nodiscard]] bool at_rest() const { return !active() && !pushed_; }

  // Begins with bytes that will be pushed, `total` of them (0: not known).
  struct Pushed {
    RdbLoadOptions options;
    bool aside = false;
    bool serving = false;  // clients are served meanwhile; only with `aside`
    uint64_t total = 0;
  };
  // Precondition: !active().
  void begin_pushed(const Pushed& how);
  [[nodiscard]] bool expects_pushes() const { return expects_pushes_; }
  // So much waits to be read that more need not come at the moment.
  [[nodiscard]] bool has_enough() const;
  void push(Slice bytes);
  // No more is coming. complete: that was all. Nothing if nothing is expected.
  void push_end(bool complete);
  // Gives the load up; the control plane does not hear of it.
  void cancel();
  // What was loaded aside takes the place of the data, which are freed in the background; or is freed itself.
  void take_aside();
  [[nodiscard]] const std::vector<std::string>& libraries_aside() const { return libraries_aside_; }
  void drop_aside();

  // The slice that belongs to a turn. True: the loop should turn again soon. At the end the control plane
  // hears of it: "loaded", and how it ended.
  bool run();
  // A load of several files, of which others than this are read elsewhere: so many bytes in all are to come;
  // of the file at hand so many have. end(): all are through.
  void announce(uint64_t bytes);
  void note(uint64_t bytes);
  void end();

  // The two that follow belong to begin(), and their caller hears how it ended from result() instead.
  // The first slice, before any client gets a turn: nobody is refused because of a small file. True: that was
  // all of it.
  bool run_first();
  // Goes on to the end without a turn of the loop.
  void run_to_end();
  // When the next slice is due, as mono_us(); 0: at once.
  [[nodiscard]] uint64_t due_us() const { return loader_ == nullptr ? 0 : due_us_; }

  // Of the load that is going on or was last.
  [[nodiscard]] const LoadProgress& progress() const { return progress_; }
  [[nodiscard]] int64_t began_s() const { return began_s_; }
  [[nodiscard]] RdbLoadResult result() const { return result_; }
  [[nodiscard]] const RdbReplication& replication() const { return replication_; }
  [[nodiscard]] const ChangingSlots& slots() const { return slots_; }

 private:
  void begin_progress(uint64_t bytes);
  RdbLoadOptions with_settings(RdbLoadOptions options) const;
  bool step(uint64_t until_us);
  void finish();
  void note_broken_end();

  Engine& engine_;
  int fd_ = -1;
  std::unique_ptr<RdbLoader> loader_;
  LoadProgress progress_;
  RdbReplication replication_;
  ChangingSlots slots_;
  RdbLoadResult result_ = RdbLoadResult::kOk;
  int64_t began_s_ = 0;
  uint64_t due_us_ = 0;
  bool announced_ = false;
  // Of a load that is pushed.
  bool expects_pushes_ = false;  // no end has been told
  bool starving_ = false;        // nothing has come since the loader stopped for want of it
  bool pushed_ = false;
  std::unique_ptr<Keyspace> aside_;
  std::vector<std::string> libraries_aside_;
  uint64_t before_ = 0;  // bytes of the files before that at hand
};

}  // namespace kvasir
