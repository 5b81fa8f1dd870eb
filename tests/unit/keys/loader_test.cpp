// The section [encryption], and the keys that the host loads with it.
#include <catch2/catch.hpp>

#include "key_samples.hpp"
#include "kvhost/host/config_check.hpp"
#include "kvhost/host/configured_keys.hpp"
#include "node/node_plan.hpp"

namespace kvhost::testing {
namespace {

using Catch::Contains;

const std::string kKeyFileSection = "[encryption]\nplugin = 'key-file'\noptions.path = 'keys'\n";

struct KeyedNode : KeyFolder {
  std::string config(const std::string& section) const {
    return write("node.toml", "transport = []\n[node]\nplugin_path = ['" KEY_PLUGINS
                              "', '" CARELESS_PLUGINS "']\n[metrics]\nplugin = 'none'\n" +
                                  section);
  }
  Result<host::ConfiguredKeys> load(const std::string& section) const {
    return host::load_configured_keys(config(section));
  }
  host::NodeParts prepare(const std::string& section,
                          const std::vector<std::string>& assignments = {}) const {
    host::ConfigRequest request{config(section), {}};
    for (const std::string& assignment : assignments) {
      request.arguments.push_back(host::parse_set_argument(assignment).value());
    }
    host::Diagnostics diagnostics;
    auto parts = host::prepare_node(request, diagnostics);
    REQUIRE(diagnostics.to_status().message().empty());
    return std::move(parts).value();
  }
};

}  // namespace

TEST_CASE("key loader: without the section there are no keys, and no page mentions it") {
  const KeyedNode node;
  const host::ConfiguredKeys loaded = node.load("").value();
  CHECK(loaded.keys.empty());
  CHECK_FALSE(loaded.is_enabled);
  const host::NodeParts parts = node.prepare("");
  for (const auto page :
       {&host::default_config_page, &host::effective_config_page, &host::config_as_json}) {
    CHECK_THAT(page(parts.settings, parts.plan.pages()), !Contains("encryption"));
  }
}

TEST_CASE("key loader: each call reads the keys again, also if encryption is off") {
  const KeyedNode node;
  node.write("keys", kOldLine);
  const host::ConfiguredKeys first = node.load(kKeyFileSection).value();
  CHECK(first.keys == Keys{kOldKey});
  CHECK(first.is_enabled);
  node.write("keys", kNewLine + "\n" + kOldLine);
  const host::ConfiguredKeys second = node.load(kKeyFileSection + "enabled = false\n").value();
  CHECK(second.keys == Keys{kNewKey, kOldKey});
  CHECK_FALSE(second.is_enabled);
}

TEST_CASE("key loader: every failed load is a PLUGIN_ERROR with the provider and the cause") {
  const auto [mistake, cause] = GENERATE(table<std::string, std::string>({
      {"fails", "the service is down"},
      {"throws", "as requested"},
      {"never", "returned no key"},
      {"encodes", "has 44 bytes"},
  }));
  const KeyedNode node;
  const Status status =
      node.load("[encryption]\nplugin = 'careless-keys'\noptions = { mistake = '" + mistake +
                "', trigger = '" + node.path() + "' }\n")
          .status();
  CHECK(status.code() == StatusCode::PLUGIN_ERROR);
  CHECK(status.info().kvhost_exit == 70);
  CHECK_THAT(status.message(), Contains("careless-keys") && Contains(cause));
}

TEST_CASE("key loader: checking the configuration does not load the keys") {
  const KeyedNode node;
  CHECK(host::check_config_file(node.config(kKeyFileSection)).empty());
  const Status status = node.load(kKeyFileSection).status();
  CHECK(status.code() == StatusCode::PLUGIN_ERROR);
  CHECK_THAT(status.message(), Contains("key-file") && Contains(node.path() + "/keys"));
}

TEST_CASE("key loader: an invalid section is a CONFIG_ERROR, which the check finds too") {
  const auto [lines, cause] = GENERATE(table<std::string, std::string>({
      {"enabled = false", "plugin: missing"},
      {"plugin = 'none'", "set enabled = false"},
      {"plugin = 'keyfile'", "Did you mean \"key-file\"?"},
      {"plugin = 'leveled'", "not a key provider"},
      {"plugin = 'key-file'", "path"},
      {"plugin = 'key-file'\npath = 'keys'", "Known keys are plugin, enabled and options"},
      {"plugin = 'key-file'\noptions.path = 'keys'\nenabled = 'perhaps'", "enabled"},
      {"plugin = 'key-file'\noptions.path = 'data/keys'", "inside the data directory"},
  }));
  const KeyedNode node;
  const std::string config = node.config("[encryption]\n" + lines + "\n");
  const Status status = host::load_configured_keys(config).status();
  CHECK(status.code() == StatusCode::CONFIG_ERROR);
  CHECK_THAT(status.message(), Contains(cause));
  CHECK_THAT(host::check_config_file(config).at(0), Contains(cause));
}

TEST_CASE("encryption section: --set adds it, and the printed configurations keep it") {
  const KeyedNode node;
  const std::string path = node.write("keys", kNewLine);
  const host::NodeParts parts = node.prepare(
      "", {"encryption.plugin=key-file", "encryption.path=" + path, "encryption.enabled=false"});
  CHECK_THAT(host::config_as_json(parts.settings, parts.plan.pages()),
             Contains(R"("encryption":{"plugin":"key-file","options":{"path":")" + path +
                      R"("},"enabled":false})"));
  for (const auto page : {&host::default_config_page, &host::effective_config_page}) {
    const std::string printed = page(parts.settings, parts.plan.pages());
    const auto loaded = host::load_configured_keys(node.write("printed.toml", printed));
    CHECK(loaded.value().keys == Keys{kNewKey});
    CHECK_FALSE(loaded.value().is_enabled);
  }
}

TEST_CASE("encryption section: a reload can add, change and remove it") {
  const KeyedNode node;
  host::NodeSettings running = node.prepare("").settings;
  running.copy_encryption_from(node.prepare(kKeyFileSection).settings);
  CHECK(running.is_encryption_enabled());
  running.copy_encryption_from(node.prepare(kKeyFileSection + "enabled = false\n").settings);
  CHECK(running.key_provider.value().plugin == "key-file");
  CHECK_FALSE(running.is_encryption_enabled());
  running.copy_encryption_from(node.prepare("").settings);
  CHECK_FALSE(running.key_provider.has_value());
  CHECK_THAT(host::config_as_json(running, {}), !Contains("encryption"));
}

}  // namespace kvhost::testing
