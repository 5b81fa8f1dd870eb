// A line protocol. The host owns the sockets, and keeps pipelined replies in order.
//   GET key -> VALUE value | ABSENT      SET key value -> STORED version
//   DEL key -> DELETED | ABSENT          a failure -> ERROR message
#include <kvhost/pipelined_connection.hpp>
#include <kvhost/plugin.hpp>

namespace {

using kvhost::Status;

std::string error_line(const Status& status) { return "ERROR " + status.to_string() + "\n"; }

// Removes the first word, and the space after it, from `text`.
std::string_view take_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(std::min(text.size(), word.size() + 1));
  return word;
}

class LineConnection final : public kvhost::PipelinedConnection {
  using PipelinedConnection::PipelinedConnection;

  std::string error_reply(const Status& status) override { return error_line(status); }

  std::size_t on_request(std::string_view input) override {
    const std::size_t end = input.find('\n');
    if (end == std::string_view::npos) return 0;
    std::string_view line = input.substr(0, end);
    if (line.ends_with('\r')) line.remove_suffix(1);
    const std::string_view command = take_word(line);
    const std::string_view key = take_word(line);
    const auto reply = start(command == "GET" ? Access::kRead : Access::kWrite, key);
    if (!reply) return 0;  // The request has to wait, and comes again.
    if (key.empty() || (command != "GET" && command != "SET" && command != "DEL")) {
      (*reply)("ERROR expected GET key, SET key value or DEL key\n");
    } else {
      command == "GET" ? get(key, *reply) : write(command == "SET", key, line, *reply);
    }
    return end + 1;
  }

  // The store calls back inline or on another thread.
  void get(std::string_view key, const Reply& reply) {
    const auto text = std::make_shared<std::string>("ABSENT\n");
    const auto on_entry = [text](const kvhost::EntryView& entry) {
      if (entry.found) text->assign("VALUE ").append(entry.value).append("\n");
      if (entry.value.find('\n') != std::string_view::npos) *text = "ERROR multi-line value\n";
    };
    store().read(call(), {&key, 1}, on_entry, [text, reply](const Status& status) {
      reply(status.is_ok() ? std::move(*text) : error_line(status));
    });
  }
  void write(bool is_set, std::string_view key, std::string_view value, const Reply& reply) {
    kvhost::WriteRequest request;
    is_set ? request.put(key, value) : request.erase(key, KVH_OP_WANT_EXISTED);
    store().write(call(), request, [=](const Status& status, const kvhost::WriteReply& done) {
      if (!status.is_ok()) return reply(error_line(status));
      if (is_set) return reply("STORED " + std::to_string(done.version) + "\n");
      reply(!done.items.empty() && done.items[0].existed != 0 ? "DELETED\n" : "ABSENT\n");
    });
  }
};

}  // namespace

class @CLASS@ final : public kvhost::NetTransport {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::address("listen", "127.0.0.1:7070").doc("the address to listen on"),
      kvhost::integer("max_connections", 1000).min(1).max(10000).doc("the connection limit"),
      kvhost::size("max_line", "64KiB").min("64B").max("16MiB").doc("the longest request line"));

  static kvhost::Result<std::unique_ptr<@CLASS@>> create(kvhost::Context& context,
                                                         const kvhost::Config& config) {
    KVHOST_TRY_ASSIGN(const auto store, kvhost::Store::from(context));
    return std::make_unique<@CLASS@>(context, config, store, config.bytes("max_line"));
  }
  @CLASS@(const kvhost::Context& context, const kvhost::Config& config, kvhost::Store store,
          uint64_t max_line)
      : NetTransport(context, config.string("listen"),
                     {static_cast<uint64_t>(config.integer("max_connections")), max_line}),
        store_(store),
        max_line_(max_line) {
    group_requests(store);  // The requests of one turn of a loop share their costs.
  }

 private:
  std::shared_ptr<kvhost::NetConnection> make_connection(kvhost::NetLoop&,
                                                         const kvhost::NetPeer&) override {
    return std::make_shared<LineConnection>(store_, "@NAME@", max_line_);
  }

  const kvhost::Store store_;
  const std::size_t max_line_;
};

KVHOST_PLUGIN("org.example.@NAME@", "0.1.0",
              kvhost::transport<@CLASS@>("@NAME@", "a line-based protocol with GET, SET and DEL"));
