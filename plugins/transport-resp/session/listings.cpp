#include "session/listings.hpp"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdlib>
#include <random>
#include <utility>

#include "command/reading.hpp"
#include "command/table.hpp"
#include "kvhost/size_text.hpp"
#include "server/info_text.hpp"
#include "wire/glob.hpp"

namespace kvhost::resp {

namespace {

uint64_t ordinary_reply_bytes(const Server& server) {
  return server.settings.output_limit + server.settings.max_bulk_bytes;
}

// The keys of a reply, in its encoding. They count against the transport's keys_limit.
class ListedKeys {
 public:
  ListedKeys(Server& server, uint64_t max_bytes) : server_(server), max_bytes_(max_bytes) {}
  ~ListedKeys() { server_.listed_bytes -= counted_bytes_; }
  ListedKeys(const ListedKeys&) = delete;
  ListedKeys& operator=(const ListedKeys&) = delete;

  void add(std::string_view key) {
    ReplyWriter(text_, 2).bulk(key);
    ++count_;
  }
  bool is_full() const { return text_.size() > max_bytes_; }
  // Counts the keys that were added since the last call, and fails if they exceed a limit. The
  // earlier replies of the same transaction have `earlier_bytes`.
  Status check(uint64_t earlier_bytes) {
    const uint64_t added = text_.size() - std::exchange(counted_bytes_, text_.size());
    const uint64_t limit = server_.settings.keys_limit;
    const uint64_t free_bytes =
        server_.settings.has_own_keys_limit ? kFreeBytes : ordinary_reply_bytes(server_);
    if ((server_.listed_bytes += added) + earlier_bytes > limit && text_.size() > free_bytes) {
      return {StatusCode::TOO_LARGE, "the running KEYS commands need more than " +
                                         rounded_size_text(limit) +
                                         "; use SCAN, or raise keys_limit"};
    }
    if (!is_full()) return {};
    return {StatusCode::TOO_LARGE, "the list of keys needs more than " +
                                       rounded_size_text(max_bytes_) +
                                       "; use SCAN, or raise script_memory_limit"};
  }
  void write(ReplyWriter& reply) const {
    reply.array(count_);
    reply.raw(text_);
  }

 private:
  // A small reply does not fail because of the large ones of other clients.
  static constexpr std::size_t kFreeBytes = std::size_t{64} << 10;

  Server& server_;
  const uint64_t max_bytes_;
  std::string text_;
  std::size_t count_ = 0;
  uint64_t counted_bytes_ = 0;
};

class KeysListing final : public Listing {
 public:
  KeysListing(Server& server, uint32_t space, std::string_view pattern, uint64_t max_bytes,
              uint64_t earlier_bytes)
      : space_(space),
        pattern_(pattern),
        earlier_bytes_(earlier_bytes),
        found_(server, max_bytes) {}

  std::optional<SpaceWalk::Range> next_range() override {
    if (std::exchange(is_begun_, true)) return std::nullopt;
    std::string prefix = glob_prefix(pattern_);
    auto end = prefix_end(prefix);
    return SpaceWalk::Range{space_, std::move(prefix), std::move(end), false};
  }
  bool on_page(const std::vector<SpaceWalk::Row>& rows) override {
    for (const auto& row : rows) {
      if (glob_matches(pattern_, row.key)) found_.add(row.key);
    }
    status_ = found_.check(earlier_bytes_);
    return status_.is_ok();
  }
  void reply(ReplyWriter& reply) override {
    status_.is_ok() ? found_.write(reply) : reply.error("ERR " + status_.message());
  }

 private:
  const uint32_t space_;
  const std::string pattern_;
  const uint64_t earlier_bytes_;
  bool is_begun_ = false;
  ListedKeys found_;
  Status status_;
};

class CountListing final : public Listing {
 public:
  explicit CountListing(uint32_t space) : space_(space) {}
  std::optional<SpaceWalk::Range> next_range() override {
    if (std::exchange(is_begun_, true)) return std::nullopt;
    return SpaceWalk::Range{space_, {}, std::nullopt, false};
  }
  bool on_page(const std::vector<SpaceWalk::Row>& rows) override {
    count_ += static_cast<int64_t>(rows.size());
    return true;
  }
  void reply(ReplyWriter& reply) override { reply.integer(count_); }

 private:
  const uint32_t space_;
  bool is_begun_ = false;
  int64_t count_ = 0;
};

// Looks at the first and the last key, then at the one that follows a random point between them.
class RandomKeyListing final : public Listing {
 public:
  explicit RandomKeyListing(uint32_t space) : space_(space) {}
  uint64_t page_rows() const override { return 1; }
  std::optional<SpaceWalk::Range> next_range() override {
    switch (step_++) {
      case 0:
        return SpaceWalk::Range{space_, {}, std::nullopt, false};
      case 1:
        if (!found_) return std::nullopt;
        first_ = *found_;
        return SpaceWalk::Range{space_, {}, std::nullopt, true};
      case 2:
        // The last key may have gone since, and one before the first have come.
        if (*found_ <= first_) return std::nullopt;
        return SpaceWalk::Range{space_, point_between(first_, *found_), std::nullopt, false};
      default:
        return std::nullopt;
    }
  }
  bool on_page(const std::vector<SpaceWalk::Row>& rows) override {
    found_ = rows.front().key;
    return false;
  }
  void reply(ReplyWriter& reply) override {
    if (!found_) return reply.null();
    reply.bulk(*found_);
  }

 private:
  static std::string point_between(const std::string& first, const std::string& last) {
    static thread_local std::mt19937_64 random{std::random_device()()};
    const auto differ = std::mismatch(first.begin(), first.end(), last.begin(), last.end());
    const auto shared = static_cast<std::size_t>(differ.first - first.begin());
    std::string point = first.substr(0, shared);
    const unsigned low = shared < first.size() ? static_cast<unsigned char>(first[shared]) : 0;
    const unsigned high = shared < last.size() ? static_cast<unsigned char>(last[shared]) : 255;
    point.push_back(static_cast<char>(low + random() % (high - low + 1)));
    for (int i = 0; i < 8; ++i) point.push_back(static_cast<char>(random() % 256));
    return std::clamp(point, first, last);
  }

  const uint32_t space_;
  int step_ = 0;
  std::string first_;
  std::optional<std::string> found_;
};

struct ScanRequest {
  uint64_t cursor = 0;
  std::string pattern;
  uint64_t count = 10;
  bool matches_type = true;
};

class ScanListing final : public Listing {
 public:
  ScanListing(Server& server, uint32_t space, ScanRequest request)
      : cursors_(server.cursors),
        space_(space),
        request_(std::move(request)),
        found_(server, ordinary_reply_bytes(server)) {}

  uint64_t page_rows() const override { return std::min<uint64_t>(request_.count, 10'000) + 1; }
  std::optional<SpaceWalk::Range> next_range() override {
    if (std::exchange(is_begun_, true)) return std::nullopt;
    std::string start;
    if (request_.cursor != 0) {
      // A number that is not known begins anew: every key is still told.
      if (const auto place = cursors_.find(space_, request_.cursor)) start = *place;
    }
    return SpaceWalk::Range{space_, std::move(start), std::nullopt, false};
  }
  bool on_page(const std::vector<SpaceWalk::Row>& rows) override {
    for (const auto& row : rows) {
      if (examined_ == request_.count || found_.is_full()) {
        next_ = cursors_.keep(space_, row.key, request_.cursor);
        return false;
      }
      ++examined_;
      const bool matches = request_.pattern.empty() || glob_matches(request_.pattern, row.key);
      if (matches && request_.matches_type) found_.add(row.key);
    }
    return true;
  }
  void reply(ReplyWriter& reply) override {
    reply.array(2);
    reply.bulk(std::to_string(next_));
    found_.write(reply);
  }

 private:
  ScanCursors& cursors_;
  const uint32_t space_;
  const ScanRequest request_;
  bool is_begun_ = false;
  uint64_t examined_ = 0;
  uint64_t next_ = 0;
  ListedKeys found_;
};

std::vector<std::string> info_sections(Arguments words) {
  std::vector<std::string> sections;
  for (const auto word : words.subspan(1)) sections.push_back(lower(word));
  return sections;
}

class InfoListing final : public Listing {
 public:
  InfoListing(Session& session, Arguments words)
      : session_(session), sections_(info_sections(words)) {
    const auto known =
        session_.server().keyspace.recall(began_ns_, flushes_, session_.login().group());
    if (known) counts_ = *known;
    if (known || !wants_keyspace(sections_)) space_ = kDatabases;
    is_counted_ = space_ < kDatabases;
  }
  std::optional<SpaceWalk::Range> next_range() override {
    if (space_ >= kDatabases) return std::nullopt;
    return SpaceWalk::Range{space_++, {}, std::nullopt, false};
  }
  bool on_page(const std::vector<SpaceWalk::Row>& rows) override {
    KeyspaceCount& count = counts_[space_ - 1];
    count.keys += rows.size();
    for (const auto& row : rows) count.ends += row.ends ? 1 : 0;
    return count.keys < kMaxCountedKeys;
  }
  KeyspaceCount* wanted_estimate() override { return &counts_[space_ - 1]; }
  void reply(ReplyWriter& reply) override {
    Server& server = session_.server();
    if (is_counted_) {
      server.keyspace.note(counts_, began_ns_, steady_ns(), flushes_, session_.login().group());
    }
    reply.verbatim(info_text(server, sections_, counts_));
  }

 private:
  static uint64_t calls_of(const Server& server, std::string_view command) {
    return server.calls[find_command(command)->index].load();
  }

  Session& session_;
  const uint64_t began_ns_ = steady_ns();
  const uint64_t flushes_ =
      calls_of(session_.server(), "flushall") + calls_of(session_.server(), "flushdb");
  bool is_counted_ = false;
  std::vector<std::string> sections_;
  uint32_t space_ = 0;
  KeyspaceCounts counts_{};
};

std::optional<ScanRequest> read_scan(Arguments words, ReplyWriter& reply) {
  ScanRequest request;
  const std::string cursor(words[1]);
  char* end = nullptr;
  errno = 0;
  request.cursor = std::strtoull(cursor.c_str(), &end, 10);
  const bool starts_with_space =
      !cursor.empty() && std::isspace(static_cast<unsigned char>(cursor[0])) != 0;
  if (starts_with_space || end != cursor.c_str() + cursor.size() || errno == ERANGE) {
    reply.error("ERR invalid cursor");
    return std::nullopt;
  }
  for (std::size_t i = 2; i < words.size(); i += 2) {
    const bool has_value = i + 1 < words.size();
    if (has_value && is_word(words[i], "count")) {
      Reading reading(reply);
      const auto count = reading.integer(words[i + 1]);
      if (!count) return std::nullopt;
      if (*count < 1) {
        reply.error(kSyntaxError);
        return std::nullopt;
      }
      request.count = static_cast<uint64_t>(*count);
    } else if (has_value && is_word(words[i], "match")) {
      request.pattern = words[i + 1] == "*" ? std::string_view() : words[i + 1];
    } else if (has_value && is_word(words[i], "type")) {
      request.matches_type = is_word(words[i + 1], "string");
    } else {
      reply.error(kSyntaxError);
      return std::nullopt;
    }
  }
  return request;
}

// Walks a listing's ranges one after the other, and writes its reply unless the client has gone.
kvhost::Task walk_listing(Session& session, Listing& listing, OwedReply& reply) {
  Flight flight(session);
  for (auto range = listing.next_range(); range; range = listing.next_range()) {
    SpaceWalk walk(flight);
    KVHOST_CO_TRY(walk.open(*range));
    do {
      KVHOST_CO_TRY(co_await walk.next(listing.page_rows()));
      if (session.is_abandoned()) co_return {};
    } while (!walk.rows().empty() && listing.on_page(walk.rows()));
    KeyspaceCount* const count = walk.rows().empty() ? nullptr : listing.wanted_estimate();
    if (count != nullptr) KVHOST_CO_TRY(co_await walk.estimate(*count));
  }
  ReplyWriter writer = reply.rewrite();
  listing.reply(writer);
  co_return {};
}

Detached answer_listing(Session& session, const Command& command,
                        std::unique_ptr<Listing> listing) {
  OwedReply reply(session, command);
  reply.open_slot();
  const Status status = co_await walk_listing(session, *listing, reply);
  if (!status.is_ok()) reply.rewrite().error(session.server().for_client(status));
  reply.send();
}

}  // namespace

std::unique_ptr<Listing> make_listing(Session& session, const Command& command, Arguments words,
                                      uint32_t space, uint64_t max_reply_bytes,
                                      ReplyWriter& reply) {
  if (command.name == "keys") {
    return std::make_unique<KeysListing>(session.server(), space, words[1], max_reply_bytes,
                                         reply.size());
  }
  if (command.name == "dbsize") return std::make_unique<CountListing>(space);
  if (command.name == "randomkey") return std::make_unique<RandomKeyListing>(space);
  if (command.name == "info") return std::make_unique<InfoListing>(session, words);
  auto request = read_scan(words, reply);
  if (!request) return nullptr;
  const Server& server = session.server();
  // A node alone was started anew: the scan begins anew, too. Between nodes it would do so for
  // ever.
  if (request->cursor != 0 && !server.cursors.was_given(request->cursor) &&
      server.node_status.facts().has_peers) {
    reply.error("ERR cursor " + std::to_string(request->cursor) +
                " was not issued by this node: send a whole SCAN to one node, or start it again");
    return nullptr;
  }
  return std::make_unique<ScanListing>(session.server(), space, std::move(*request));
}

void start_listing(Session& session, const Command& command, Arguments words) {
  std::string complaint;
  ReplyWriter reply(complaint, session.protocol());
  auto listing = make_listing(session, command, words, session.database(), UINT64_MAX, reply);
  if (!listing) return session.answer(command, complaint);
  answer_listing(session, command, std::move(listing));
}

void note_listed_spaces(const Command& command, Arguments words, uint32_t space,
                        std::set<uint32_t>& spaces) {
  if (command.name != "info") {
    spaces.insert(space);
  } else if (wants_keyspace(info_sections(words))) {
    for (uint32_t each = 0; each < kDatabases; ++each) spaces.insert(each);
  }
}

}  // namespace kvhost::resp
