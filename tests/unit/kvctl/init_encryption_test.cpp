// `kvctl init --encrypt`, for each layout.
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "kvhost/base64.hpp"
#include "kvhost/read_file.hpp"
#include "kvhost/testing/temporary_folder.hpp"
#include "run.hpp"

namespace kvhost::testing {
namespace {

constexpr const char* kInitSection =
    "\n[encryption]\nplugin = \"key-file\"\noptions.path = \"keys\"\n";

struct InitDirectory : TemporaryFolder {
  // Returns what it has printed.
  std::string init(std::vector<std::string> arguments, bool succeeds = true) const {
    arguments.insert(arguments.begin(), {"init", path()});
    std::istringstream in;
    std::ostringstream out;
    kvctl::Streams streams{in, out, out, {}};
    const int code = kvctl::run(arguments, streams);
    INFO(out.str());
    REQUIRE((code == 0) == succeeds);
    return out.str();
  }
  std::filesystem::path at(const std::string& name) const { return path() + "/" + name; }
  std::string read(const std::string& name) const { return read_file(at(name), 1 << 20).value(); }

  void expect_encrypts(const std::string& node, const std::string& keys) const {
    using std::filesystem::perms;
    CHECK(read(node + "/keys") == keys);
    CHECK(status(at(node + "/keys")).permissions() == (perms::owner_read | perms::owner_write));
    const std::string config = read(node + "/node.toml");
    CHECK_THAT(config, Catch::Contains(kInitSection));
    CHECK(config.find("[encryption]") == config.rfind("[encryption]"));
  }
};

}  // namespace

TEST_CASE("init --encrypt: all nodes get the same new key") {
  const auto [layout, nodes] = GENERATE(table<std::string, int>(
      {{"--no-security", 1}, {"--package", 1}, {"--nodes=3", 3}, {"--shards=2", 2}}));
  const InitDirectory directory;
  CHECK_THAT(directory.init({"--encrypt", layout}),
             Catch::Contains("a lost key is lost data") && Catch::Contains("0.5.0 cannot read"));
  const std::string keys = directory.read("node1/keys");
  CHECK(decode_base64(keys.substr(0, keys.size() - 1)).value().size() == 32);
  for (int i = 1; i <= nodes; ++i) directory.expect_encrypts("node" + std::to_string(i), keys);

  directory.init({"--encrypt", layout}, false);
  CHECK(directory.read("node1/keys") == keys);
  const InitDirectory other;
  other.init({"--encrypt", layout});
  CHECK(other.read("node1/keys") != keys);
}

TEST_CASE("init: without --encrypt there is no key and no section") {
  const InitDirectory directory;
  directory.init({"--nodes=2"});
  directory.init({"--add-node"});
  for (const std::string node : {"node1", "node3"}) {
    CHECK_FALSE(exists(directory.at(node + "/keys")));
    CHECK_THAT(directory.read(node + "/node.toml"), !Catch::Contains("encryption"));
  }
}

TEST_CASE("init --encrypt: added nodes and shards get the existing keys") {
  const InitDirectory directory;
  directory.init({"--encrypt", "--shards=2"});
  std::ofstream(directory.at("node1/keys"), std::ios::app) << "# edited\n";
  const std::string keys = directory.read("node1/keys");
  directory.init({"--add-node", "--shard=shard1"});
  directory.init({"--add-node", "--shard=shard1", "--encrypt"});
  directory.init({"--add-shard"});
  for (const char* const node : {"node3", "node4", "node5"}) directory.expect_encrypts(node, keys);
}

TEST_CASE("init --encrypt: a joiner never gets a new key") {
  const InitDirectory directory;
  directory.init({"--nodes=2"});
  CHECK_THAT(directory.init({"--add-node", "--encrypt"}),
             Catch::Contains("copy a running member's key file"));
  CHECK_FALSE(exists(directory.at("node3/keys")));
  CHECK_THAT(directory.read("node3/node.toml"), Catch::Contains(kInitSection));
}

TEST_CASE("init: an added shard gets the provider that the operator has configured") {
  const InitDirectory directory;
  directory.init({"--shards=2"});
  const std::string section =
      "[encryption]\nplugin = \"key-command\"\n[encryption.options]\ncommand = [\"fetch\"]\n";
  std::ofstream(directory.at("node1/node.toml"), std::ios::app) << section << "[watch]\n";
  directory.init({"--add-shard"});
  CHECK_THAT(directory.read("node3/node.toml"), Catch::EndsWith(section));
}

TEST_CASE("init --encrypt: Kubernetes gets the key in the Secret, and manifests with the section") {
  const InitDirectory directory;
  const std::string manifests = directory.at("kvhost.yaml");
  CHECK_THAT(directory.init({"--kubernetes=shop", "--encrypt"}),
             Catch::Contains("a lost key is lost data") && Catch::Contains("-f " + manifests));
  CHECK_THAT(directory.read("kvhost.yaml"),
             Catch::Contains("users.toml\"\n\n    [encryption]\n    plugin = \"key-file\"\n"
                             "    options.path = \"/etc/kvhost-secret/keys\"\n---\n"));
  CHECK_THAT(directory.init({"--kubernetes=shop", "--add-node", "--encrypt"}),
             Catch::Contains("-f " + manifests));
  CHECK_THAT(directory.read("secret.yaml"),
             Catch::Contains("\n  keys: " + encode_base64(directory.read("keys")) + "\n"));

  const InitDirectory plain;
  plain.init({"--kubernetes=shop"});
  CHECK_THAT(plain.init({"--kubernetes=shop", "--add-node", "--encrypt"}, false),
             Catch::Contains("existing keys"));
  CHECK_THAT(plain.read("secret.yaml"), !Catch::Contains("  keys:"));
}

}  // namespace kvhost::testing
