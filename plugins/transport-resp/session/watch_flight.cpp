// WATCH: remembers the versions of keys.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/detail/boundary.hpp"
#include "session/session.hpp"
#include "session/session_handlers.hpp"

namespace kvhost::resp {

namespace {

// The store takes so many keys in one read.
constexpr std::size_t kMaxReadKeys = 10'000;

class WatchFlight final : public Task {
 public:
  WatchFlight(Session& session, const Command& command, Arguments words)
      : session_(session),
        protocol_(session.protocol()),
        space_(session.database()),
        watched_(list(session, words.subspan(1))),
        slot_(session.open_slot(command, {Touch::Kind::kAll, true, 0})) {}

  void start() {
    while (read()) {
      if (take_answer()) return finish();
    }
  }

  void run() override {
    --session_.loop().in_flight;
    if (take_answer()) return finish();
    start();
  }

 private:
  using List = std::vector<std::pair<std::string, Transaction::Watched>>;

  static List list(Session& session, Arguments keys) {
    List watched;
    for (const auto key : keys) {
      const uint64_t hash = KeyQueue::hash(session.database(), key);
      watched.emplace_back(
          key, Transaction::Watched{0, KeyArrivals::Watch(session.server().arrivals, hash)});
    }
    return watched;
  }

  // False: the store has it, and posts this when it is done.
  bool read() {
    const std::size_t left = watched_.size() - next_;
    asked_ = std::min(left, max_keys_);
    std::vector<kvh_bytes> keys;
    keys.reserve(asked_);
    for (std::size_t i = 0; i < asked_; ++i) {
      keys.push_back(detail::to_bytes(watched_[next_ + i].first));
    }
    kvh_call call{};
    call.size = sizeof(call);
    call.session = session_.store_session();
    call.space = space_;
    const kvh_store& store = session_.server().store;
    kvh_error error = detail::make_error();
    ++session_.loop().in_flight;
    const int32_t code = store.read(store.self, &call, keys.data(), keys.size(),
                                    {&on_entries, this}, {&on_done, this}, &error);
    if (code == KVH_PENDING) return false;
    --session_.loop().in_flight;
    status_ = detail::read_status(code, &error);
    return true;
  }

  // True at the end. Each key has a version of its own: they need not be read at one time, and are
  // not where their values are too much for one read.
  bool take_answer() {
    if (status_.is_ok()) return next_ == watched_.size();
    if (status_.code() != StatusCode::TOO_LARGE || asked_ == 1) return true;
    max_keys_ = asked_ / 2;
    return false;
  }

  void finish() {
    std::unique_ptr<WatchFlight> self(this);
    std::string text;
    ReplyWriter reply(text, protocol_);
    if (status_.is_ok()) {
      for (auto& [key, watched] : watched_) {
        if (watched.version != 0) watched.arrival = {};
        session_.transaction().watch(space_, std::move(key), std::move(watched));
      }
      reply.ok();
    } else {
      reply.error(session_.server().for_client(status_));
    }
    session_.complete(slot_, text);
  }

  static int32_t on_entries(void* ctx, const kvh_entry* entries, uint64_t count,
                            uint64_t stride) KVH_NOEXCEPT {
    auto& self = *static_cast<WatchFlight*>(ctx);
    for (uint64_t i = 0; i < count && self.next_ < self.watched_.size(); ++i) {
      const kvh_entry& entry = detail::strided(entries, stride, i);
      self.watched_[self.next_++].second.version =
          entry.lookup == KVH_LOOKUP_FOUND ? entry.version : 0;
    }
    return KVH_OK;
  }
  static void on_done(void* ctx, int32_t code, const kvh_error* error) KVH_NOEXCEPT {
    auto& self = *static_cast<WatchFlight*>(ctx);
    detail::swallowed([&] { self.status_ = detail::read_status(code, error); });
    self.session_.loop().mailbox.post(self);
  }

  Session& session_;
  const int protocol_;
  const uint32_t space_;
  List watched_;
  const uint64_t slot_;   // opened when there is room for the keys
  std::size_t next_ = 0;  // the first that is not read
  std::size_t asked_ = 0;
  std::size_t max_keys_ = kMaxReadKeys;
  Status status_;
};

}  // namespace

void start_watch(Session& session, const Command& command, Arguments words) {
  (new WatchFlight(session, command, words))->start();
}

}  // namespace kvhost::resp
