// One command as the user gave it, and what every command needs: the streams, the node, the output
// format, and a way to say that the usage is wrong.
//
// Threads:   one.
// Errors:    a command returns the Status that becomes the exit code; usage() marks it as exit 64.
#pragma once

#include <boost/json.hpp>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/client/client.hpp"
#include "streams.hpp"

namespace kvhost::kvctl {

enum class Format { kText, kJson, kTable };

// The reason of an error from a Redis server that asks for a password.
inline constexpr std::string_view kRedisLoginRequired = "redis-login-required";
// The reason of an error from a command that continues its work when it is repeated.
inline constexpr std::string_view kCanBeContinued = "can-be-continued";
// The reason of an error from a policy that ran without a node.
inline constexpr std::string_view kPolicyFailed = "policy-failed";
// A deadline has 32 bits in the TCP protocol. The client's pings reveal a lost connection earlier.
inline constexpr std::chrono::milliseconds kLongestTimeout = std::chrono::days(49);
inline constexpr uint32_t kLastKeySpace = 15;

class Invocation {
 public:
  explicit Invocation(Streams& all) : streams(all) {}

  Streams& streams;
  std::string command;
  std::vector<std::string> arguments;
  std::map<std::string, std::string> options;  // given ones; "" for a flag
  std::vector<std::string> endpoints;
  std::chrono::milliseconds timeout{5000};
  Format format = Format::kText;
  uint32_t space = 0;    // of --space
  int special_exit = 0;  // set by commands whose exit code is another program's

  // Connects on first use.
  Result<client::Client*> client();
  // With the endpoints, timeouts, credentials and TLS files of the command line and the
  // environment.
  Result<client::ClientOptions> client_options() const;

  // For a request whose work grows with the database: --timeout, if it is given.
  std::chrono::milliseconds long_timeout() const {
    return has("timeout") ? timeout : kLongestTimeout;
  }

  bool has(const std::string& option) const { return options.count(option) != 0; }
  std::optional<std::string> option(const std::string& name) const;
  // The items between the commas.
  std::vector<std::string> list_option(const std::string& name) const;
  // INVALID_ARGUMENT and exit code 64 for text that is none.
  Result<std::optional<int64_t>> integer_option(const std::string& name);
  Result<std::optional<std::chrono::milliseconds>> duration_option(const std::string& name);
  // `place` names the argument in the error.
  Result<std::chrono::milliseconds> duration_of(const std::string& place, const std::string& text);
  // The range of --prefix, --start, --end, --reverse and --keys-only.
  Result<client::Range> range_options();

  // The options of a call in the key space of --space.
  template <typename Options = client::CallOptions>
  Options in_space() const {
    Options made;
    made.space = space;
    return made;
  }
  // With the read level of --consistency and the moment of --at. `first_key` begins what is read.
  Result<client::CallOptions> read_options(std::string_view first_key);
  // Asks a question on the terminal. CANCELLED unless the answer is yes.
  Status confirm(const std::string& question);

  // What the node has said about itself, such as its limits.
  Result<client::NodeFacts> node_facts();

  Status usage(std::string text);
  bool is_usage_error() const { return is_usage_error_; }

  // Prints a small result in the format that was asked for: `text` as it is, or the members.
  void print(std::string_view text, const boost::json::object& members);
  // Prints any document, with one line for each leaf unless the format is JSON.
  void show(const boost::json::value& value);
  // On a terminal and with --output table, the table has a limited width.
  void print_table(const std::vector<std::vector<std::string>>& rows);
  // Whether the output is for a person, rather than for a program.
  bool is_read_by_person() const { return format == Format::kText && streams.out_is_terminal; }
  // Asks the node for a section of its information, such as "status".
  Result<boost::json::value> section(std::string_view name);
  // Runs an administrator's command, which may take long, and returns the node's answer.
  Result<boost::json::value> run_on_node(std::string_view name, const boost::json::object& members);
  // Why the node is not ready, if it is connected and answers promptly. Otherwise empty.
  std::string reasons_for_not_ready();

 private:
  std::unique_ptr<client::Client> client_;
  bool is_usage_error_ = false;
};

// For commands that sample at intervals.
void pause_until(std::chrono::steady_clock::time_point time);
std::optional<int64_t> parse_integer(std::string_view text);
// Leaves out empty items.
std::vector<std::string> split_at_commas(const std::string& text);

// Whether a connection has failed because of the TLS settings, which waiting does not change.
bool is_tls_failure(const Status& status);

}  // namespace kvhost::kvctl
