#include "invocation.hpp"

#include <charconv>
#include <iterator>

#include "support/units.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

std::optional<int64_t> parse_integer(std::string_view text) {
  int64_t number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.empty() || parsed.ec != std::errc() || parsed.ptr != text.data() + text.size()) {
    return std::nullopt;
  }
  return number;
}

Result<client::Client*> Invocation::client() {
  if (!client_) {
    client::ClientOptions options;
    options.endpoints = endpoints;
    options.connect_timeout = std::min(timeout, options.connect_timeout);
    options.request_timeout = timeout;
    options.name = "kvctl";
    auto made = client::Client::connect(std::move(options));
    if (!made) return made.error();
    client_ = std::make_unique<client::Client>(std::move(*made));
  }
  return client_.get();
}

std::optional<std::string> Invocation::option(const std::string& name) const {
  const auto at = options.find(name);
  return at == options.end() ? std::nullopt : std::optional(at->second);
}

Result<std::optional<int64_t>> Invocation::integer_option(const std::string& name) {
  const auto text = option(name);
  if (!text) return std::optional<int64_t>();
  const auto number = parse_integer(*text);
  if (!number) return usage("--" + name + ": expected an integer, found \"" + *text + "\"");
  return number;
}

Result<std::optional<std::chrono::milliseconds>> Invocation::duration_option(
    const std::string& name) {
  const auto text = option(name);
  if (!text) return std::optional<std::chrono::milliseconds>();
  const auto duration = support::parse_milliseconds(*text);
  if (!duration || duration->count() == 0) {
    return usage("--" + name +
                 ": expected a positive duration such as 60s, 500ms, 5m or 1h, found \"" + *text +
                 "\"");
  }
  return duration;
}

Result<std::string> Invocation::argument_or_input(std::size_t index) {
  if (arguments.at(index) != "-") return arguments[index];
  return read_all(streams.in, "stdin");
}

Status Invocation::usage(std::string text) {
  is_usage_error_ = true;
  return {StatusCode::INVALID_ARGUMENT, std::move(text)};
}

void Invocation::print(std::string_view text, const boost::json::object& members) {
  if (format == Format::kJson) {
    streams.out << plain_json(members) << '\n';
  } else if (format == Format::kTable) {
    std::vector<std::vector<std::string>> rows(2);
    for (const auto& cell : flatten(members)) {
      rows[0].push_back(cell[0]);
      rows[1].push_back(cell[1]);
    }
    streams.out << table(rows);
  } else {
    streams.out << text << '\n';
  }
}

}  // namespace kvhost::kvctl
