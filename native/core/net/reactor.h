// The reactor: sockets, parsing, executing and sending, when the loop says so.
//
// A turn of the loop is receive -> execute -> persist -> reply. Receiving happens as the loop reports
// readable sockets: bytes are read into the turn's input memory, parsed at once, looked up and hashed. When
// the loop has reported all of them it calls turn(): the requests of all connections run in order, a batch at
// a time, the batch's buckets and then its entries being prefetched before its first command runs; then the
// replies of all connections leave, one system call each. When replies pile up (pipelines of large ones),
// those so far leave before the next command runs, while they are in cache and before their memory grows.
//
// Memory of a turn - input, argument arrays, replies - is reset at its end, and is therefore warm at the
// next.
#pragma once

#include <memory>
#include <unordered_map>
#include <vector>

#include "engine/engine.h"
#include "net/connection.h"
#include "net/dataset_pipe.h"
#include "net/gathering.h"
#include "net/input_arena.h"
#include "net/io_threads.h"
#include "net/migrate_links.h"
#include "net/outbound_link.h"
#include "net/poller.h"
#include "net/ring.h"

namespace kvasir {

struct ListenResult {
  int port = 0;                  // the bound port (of use when 0 was asked for)
  std::string error;             // empty: success
  int error_number = 0;          // errno of the failure
  bool family_missing = false;   // the address family, or the protocol, does not exist here
  bool address_missing = false;  // the address belongs to no interface
};

enum class ListenerKind : uint8_t { kTcp, kTls, kUnix };

class Reactor : private LinkOwner, private Waiter {
 public:
  Reactor(Engine* engine, Poller* poller);
  ~Reactor() override;
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;

  // host: an address, or a name that has one; with a colon it is IPv6. mptcp: a Multipath TCP socket, which
  // accepts plain TCP as well. mark: SO_MARK of the socket; 0: none. tls: needs what secure() was given.
  ListenResult listen_tcp(const std::string& host, int port, int backlog, bool mptcp, uint32_t mark,
                          bool tls = false);
  // mode: permissions of the socket's file, 0: what the umask leaves. group: who owns it besides us, empty:
  // unchanged.
  ListenResult listen_unix(const std::string& path, int mode, const std::string& group, int backlog);
  // Closes the listening sockets (all, or those of one kind).
  void close_listeners();
  void close_listeners(ListenerKind kind);
  // Where the transports of encrypted connections come from; it outlives the reactor.
  void secure(TransportSource* transports) {
    transports_ = transports;
    migrate_links_.secure(transports);
  }
  [[nodiscard]] TransportSource* transports() const { return transports_; }
  [[nodiscard]] size_t listeners() const { return listeners_.size(); }

  // The execute, persist and reply phases: no reply leaves before what it answers is as safe as
  // appendfsync says.
  void turn();

  // Part of a turn in the middle of a command that takes long: everybody but that command's client is read,
  // and answered (core.busy says what), and nothing that the turn has done so far leaves before it may.
  void turn_within();

  // Slices of background work on data and connections: expiry, timeouts, limits, buffer statistics. Now, and
  // from then on hz times a second behind a turn.
  void cron(int64_t hz);

  // Nothing more is accepted, read or executed, beginning with the request after the running one: the process
  // is about to end, and what it would still do would be lost. Replies already written leave at the end of
  // the turn.
  void halt();
  // halt(), and closes every connection without sending its pending replies, as a crash would.
  void drop_connections();

  // Connects a client of the embedding program through a socket pair. It has no ACL user, so it may run every
  // command. Returns the caller's end, or a negated errno.
  int connect_local();

  // Closes everything. Outstanding replies are given one last chance to leave.
  void shutdown();

  void close(Connection& c);
  void queue_flush(Connection& c);
  // Has every socket that took no more be reported anew.
  void retry_writes();
  // Others have added to what the client is sent.
  void output_added(Connection& c);
  // ended: as Pollable::on_ready() tells.
  void readable(Connection& c, bool ended);
  void writable(Connection& c);
  // Clients of one pause go on.
  void resume_postponed();
  // A client that waited for a key: its request is run again, or has its reply.
  void rerun(Connection& c);
  void unblocked(Connection& c);

  // --- replicas (reactor_replicas.cc) ---
  // A pipe of which these clients get what is written to the end that is returned; -1: errno.
  int open_dataset_pipe(std::vector<uint64_t> clients);
  void close_dataset_pipe();
  // All has been read from it; not all of it need have been sent.
  void dataset_read();
  // nullptr: it is gone.
  [[nodiscard]] Connection* find(uint64_t id) const;

  // --- connections that we open (reactor_links.cc) ---
  // What becomes of a link the control plane hears as "link", "<id> <event> <detail>", the events being
  // connected, line, received, unwritable, full and failed. Empty: it is connecting; otherwise why it cannot.
  std::string open_link(OutboundLink::Target target, int* id);
  // nullptr: it is closed.
  [[nodiscard]] OutboundLink* link(int id) const;
  void close_link(int id);
  // Who is at the other end is a client from now on, as prepare() makes it. Its id; 0: it could not become
  // one, and is gone.
  uint64_t take_link(int id, const std::function<void(Client&)>& prepare);
  // Who is at the other end is our primary from now on, and speaks of database db. The id of the client that
  // it is; 0: it could not become one, and is gone.
  uint64_t obey_link(int id, int db);
  [[nodiscard]] const MigrateLinks& migrate_links() const { return migrate_links_; }

  // How many there are follows Settings::io_threads with the next turn.
  [[nodiscard]] const IoThreads& io_threads() const { return io_threads_; }

  Engine& engine() { return *engine_; }
  Poller& poller() { return *poller_; }

 private:
  class Listener;
  friend class Listener;
  struct Item;
  void accepted(int fd, ListenerKind kind);
  // An encrypted connection before it is a client's; false: there is nothing to be read yet.
  bool shake_hands(Connection& c);
  // Nobody from outside may come in: says so and returns true.
  bool protected_from(Connection& c);
  void watch_unsent(Connection& c);
  void parse(Connection& c, const char* p, const char* end);
  void parse_rest(Connection& c);
  bool too_much_input(Connection& c);
  void protocol_error(Connection& c);
  bool may_execute(Connection& c, Pending& p);
  void execute(Connection& c, Pending& p);
  // The first of a client's saved requests, which nothing must overtake.
  Pending take_saved(Connection& c);
  void run_saved(Connection& c, Pending& p);
  void run_items();
  void run(Item& item);
  void prefetch_buckets(size_t from, size_t end);
  void prefetch_entries(size_t from, size_t end);
  void deliver();
  bool conclude();
  void finish_replies();
  void send(Connection& c);
  void clean_up();
  bool persist();
  void executed(Connection& c, Pending& p);
  void pause_reading(Connection& c);
  void postpone(Connection& c, Pending& p);
  void wait(Connection& c, Pending& p);
  void go_on(Connection& c);
  bool flush(Connection& c);
  bool sent(Connection& c, ssize_t n);
  void run_links();
  void tell_of_link(const OutboundLink& link, const char* event, Slice detail);
  void link_connected(OutboundLink& link) override;
  void link_line(OutboundLink& link, Slice line) override;
  void link_received(OutboundLink& link) override;
  void link_unwritable(OutboundLink& link, const std::string& error) override;
  void link_full(OutboundLink& link) override;
  void link_failed(OutboundLink& link, const std::string& error) override;
  void feed_replicas();
  void refuse_replica(Connection& c);
  bool send_to_replica(Connection& c, bool* more);
  bool send_file(Connection& c, bool* more);
  void note_sent_to_replica(Connection& c, uint64_t n);
  void free_closed();
  // Notes that the connection's memory may have changed.
  void touch(Connection& c);
  void limit_client_memory();
  void count_turn(uint64_t commands_before);
  void wake_for_deadlines();
  // Sockets are reported once for all that has arrived: those that may hold more are read again next turn.
  void remember_unread(Connection& c);
  void read_remembered();
  void read(Connection& c);
  void begin_read(Connection& c);
  // Gets what recv() or the like returned when it was asked for `asked` bytes; false: there is nothing to
  // parse.
  bool received(Connection& c, ssize_t n, size_t asked);
  void count_received(Connection& c, size_t n);
  void read_ahead(Connection& c);
  void read_pending(Connection& c);
  void read_shaped(Connection& c);
  void read_big(Connection& c);
  static void note_shape(Connection& c, const Request& r);

  static constexpr uint32_t kReadSize = 32 * 1024;  // most that one connection contributes to a turn

  // The poller tells what the connection wants to know: c.reading, c.writing.
  void watch(Connection& c);

  // --- the ring receives, and waits with the replies (reactor_ring.cc) ---
  void follow_io_uring();
  // Makes the ring's calls, and waits for it as Ring::wait().
  void run_ring();
  void wait_ring(int ms);
  [[nodiscard]] bool cron_due() const;
  void run_cron();
  // Counts a system call that reads, or what takes its place.
  void note_read(Connection& c);
  [[nodiscard]] static uint64_t call_tag(size_t noted) { return noted << 1 | 1; }
  void take(const Ring::Result& r);
  void arrived(Connection& c, const Ring::Result& r);
  void read_arrival(Connection& c);
  void put_aside(Connection& c, const Arrival& arrival, bool first);
  void note_steady(Connection& c);
  void end_stream(Connection& c);
  void return_buffers(size_t from);
  [[nodiscard]] static bool leaves_plainly(const Connection& c);
  bool leave_with_wait();
  [[nodiscard]] bool takes_over() const override { return streams_ > 0 || leaving_; }
  bool wait(int set, int ms) override;
  void give_up() override;

  // --- system calls that are made together (reactor_together.cc) ---
  void follow_io_threads();
  void receive_together();
  void receive_by_threads();
  void receive_in_batch();
  void send_together();
  void send_by_threads();
  void send_in_batch();
  void take_sent();
  [[nodiscard]] bool reads_plainly(const Connection& c) const;
  int first_parts(const Connection& c, iovec* parts) const;
  // What a system call came to, and for a read where the bytes are.
  struct Noted {
    static constexpr ssize_t kNotCalled = PTRDIFF_MIN;
    ssize_t n = kNotCalled;  // what it returned, or -errno
    uint32_t asked = 0;
    char* data = nullptr;
    // As if it had been called just now: sets errno.
    [[nodiscard]] ssize_t returned() const;
  };
  [[nodiscard]] size_t called() const;
  void read_noted(Connection& c, const Noted& noted);
  // Where a thread puts what it reads in a turn.
  struct Room {
    std::unique_ptr<char[]> data;
    size_t used = 0;
  };

  struct Item {
    explicit Item(Connection* c) : connection(c) {}
    Connection* connection;
    Pending pending;
    // kSaved: a request that was; the others of the client's wait for it.
    enum class State : uint8_t { kRequest, kSaved, kProtocolError, kDone } state = State::kRequest;
  };

  Engine* engine_;
  Poller* poller_;
  TransportSource* transports_ = nullptr;
  ReplyArena replies_;
  ArgArena args_;
  InputArena input_;
  std::vector<Item> items_;    // to be run
  std::vector<Item> running_;  // by run_items()
  size_t running_at_ = 0;      // the item that it is at
  std::vector<Connection*> flushing_, closing_, compacting_, touched_, unread_;
  std::vector<Connection*> postponed_;
  std::unordered_map<uint64_t, std::unique_ptr<Connection>> connections_;
  std::vector<std::unique_ptr<Listener>> listeners_;
  std::vector<std::unique_ptr<OutboundLink>> links_;
  int next_link_id_ = 1;
  MigrateLinks migrate_links_{poller_};
  std::unique_ptr<DatasetPipe> dataset_;  // of the full synchronisation under way
  int64_t cron_hz_ = 0;                   // 0: it has not begun
  uint64_t next_cron_us_ = 0;             // mono_us()
  bool cron_wakes_ = false;               // the poller knows of it
  uint64_t cron_cursor_ = 0;
  uint64_t turn_began_us_ = 0;
  uint64_t busy_since_us_ = 0;  // when this turn's first socket was reported; 0: none was
  uint64_t cron_us_ = 0;        // that the cron took since the last turn
  int64_t trimmed_s_ = 0;       // second in which the input arena was trimmed
  IoThreads io_threads_;
  Ring ring_;
  bool ring_wanted_ = false;     // it was opened, or would have been
  size_t streams_ = 0;           // connections that it receives for
  std::vector<uint16_t> lent_;   // its buffers that this turn reads from
  bool poller_watched_ = false;  // by the ring
  bool poller_ready_ = false;    // has something to tell
  bool leaving_ = false;         // the replies of the last turn leave with the wait
  Gathering gathering_;
  uint32_t gather_us_ = 0;    // how long the next wait may go on although something has happened
  std::vector<Room> rooms_;   // by thread
  std::vector<Noted> noted_;  // for the connections in unread_, or flushing_, as far as it goes
  bool halted_ = false;
  bool reads_at_once_ = true;  // when a socket is reported; otherwise with the others of the turn, or never
  bool in_turn_ = false;
  uint64_t turn_number_ = 1;
};

}  // namespace kvasir
