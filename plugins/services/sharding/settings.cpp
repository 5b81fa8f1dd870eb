#include "settings.hpp"

#include <algorithm>
#include <cctype>
#include <set>

#include "kvhost/address.hpp"
#include "kvhost/client/tls.hpp"

namespace kvhost::sharding {
namespace {

constexpr const char* kNameRule = "expected 1 to 64 letters, digits, dots, hyphens or underscores";

bool is_name(std::string_view text) {
  return !text.empty() && text.size() <= 64 && std::ranges::all_of(text, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  });
}

bool is_endpoint(std::string_view text) {
  const Result<Address> address = Address::parse(text);
  return address && !address->host.empty() && address->port != 0 &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~' && c != '='; });
}

Status check_shards(const Settings& settings, const Config& config) {
  if (!is_name(settings.cluster)) return config.fail("cluster", kNameRule);
  if (!is_name(settings.shard)) return config.fail("shard", kNameRule);
  if (!std::ranges::all_of(settings.first_shard, is_endpoint)) {
    return config.fail("first_shard", "expected addresses of the form HOST:PORT");
  }
  if (!settings.is_first() && !settings.initial_shards.empty()) {
    return config.fail("initial_shards",
                       "only the first shard, which has no first_shard, lists them");
  }
  std::set<std::string> ids = {settings.shard};
  for (const std::string& id : settings.initial_shards) {
    if (!is_name(id)) return config.fail("initial_shards", kNameRule);
    if (!ids.insert(id).second) {
      return config.fail("initial_shards", "list each of the other shards once, and not this one");
    }
  }
  return {};
}

}  // namespace

Result<Settings> Settings::read(const Config& config) {
  Settings settings;
  settings.cluster = config.string("cluster");
  settings.shard = config.string("shard");
  settings.first_shard = config.strings("first_shard");
  settings.initial_shards = config.strings("initial_shards");
  settings.bytes_per_second = config.bytes("move_rate");
  settings.is_drill = config.boolean("drill");
  KVHOST_TRY(check_shards(settings, config));
  for (const std::string& entry : config.strings("advertise")) {
    const std::size_t equals = entry.find('=');
    const std::string transport = entry.substr(0, equals);
    if (equals == std::string::npos || !is_name(transport) ||
        !is_endpoint(entry.substr(equals + 1))) {
      return config.fail("advertise", "expected entries of the form TRANSPORT=HOST:PORT");
    }
    settings.advertised[transport] = entry.substr(equals + 1);
  }

  client::ClientOptions& peers = settings.peers;
  peers.name = "shard " + settings.shard;
  peers.routes = false;
  peers.connect_timeout = std::chrono::seconds(1);
  peers.user = config.string("user");
  peers.secret = config.string("token");
  const client::TlsOptions tls{config.string("tls_ca"), config.string("tls_cert"),
                               config.string("tls_key")};
  if (!(tls.ca_file + tls.cert_file + tls.key_file).empty()) {
    const auto loaded = client::load_tls(tls);
    if (!loaded) return config.fail("tls_ca", loaded.error().message());
    peers.tls = *loaded;
  }
  return settings;
}

}  // namespace kvhost::sharding
