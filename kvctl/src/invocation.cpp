#include "invocation.hpp"

#include <charconv>
#include <iterator>

#include "kvhost/client/tls.hpp"
#include "kvhost/read_file.hpp"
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

std::vector<std::string> split_at_commas(const std::string& text) {
  std::vector<std::string> items;
  for (std::size_t begin = 0; begin <= text.size();) {
    const std::size_t comma = std::min(text.find(',', begin), text.size());
    if (comma > begin) items.push_back(text.substr(begin, comma - begin));
    begin = comma + 1;
  }
  return items;
}

std::vector<std::string> Invocation::list_option(const std::string& name) const {
  return split_at_commas(option(name).value_or(""));
}

Result<client::ClientOptions> Invocation::client_options() const {
  const auto setting = [this](const char* name, const char* variable) {
    return option(name).value_or(streams.variable(variable));
  };
  client::ClientOptions made;
  made.endpoints = endpoints;
  made.connect_timeout = std::min(timeout, made.connect_timeout);
  made.request_timeout = timeout;
  made.name = "kvctl";
  made.user = setting("user", "KVCTL_USER");
  if (const auto file = option("token-file")) {
    KVHOST_TRY_ASSIGN(made.secret, read_secret_file(*file));
  } else {
    made.secret = bare_secret(streams.variable("KVCTL_TOKEN"), {}).value_or("");
  }
  const client::TlsOptions tls{setting("cacert", "KVCTL_CACERT"), setting("cert", "KVCTL_CERT"),
                               setting("key", "KVCTL_KEY")};
  // An empty value, such as that of an unset shell variable, must not turn TLS off.
  if (has("tls") || has("cacert") || has("cert") ||
      !(tls.ca_file + tls.cert_file + tls.key_file).empty()) {
    KVHOST_TRY_ASSIGN(made.tls, client::load_tls(tls));
  }
  return made;
}

Result<client::Client*> Invocation::client() {
  if (!client_) {
    KVHOST_TRY_ASSIGN(client::ClientOptions settings, client_options());
    auto made = client::Client::connect(std::move(settings));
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
