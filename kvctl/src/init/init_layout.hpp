// The nodes for which `kvctl init` writes files: their ids, shards, hosts and ports.
//
// Threads:   one.
#pragma once

#include <array>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "invocation.hpp"
#include "kvhost/address.hpp"

namespace kvhost::kvctl {

enum class Port : uint8_t { kHttp, kTcp, kResp, kMetrics, kPeer };

struct NewNode {
  std::string id;
  std::string shard;  // empty unless the cluster is sharded
  std::string host;
  std::array<int64_t, 5> ports;
  bool is_joiner = false;  // --add-node has added it to its group

  std::string address(Port port, const std::string& at) const {
    return Address{at, static_cast<uint16_t>(ports.at(static_cast<std::size_t>(port)))}.to_string();
  }
  std::string address(Port port) const { return address(port, host); }
  // Nodes with different loopback addresses share a machine, and so cannot share 127.0.0.1.
  std::string local_host() const { return host.starts_with("127.") ? host : "127.0.0.1"; }
  // A machine behind NAT cannot bind the address by which others know it.
  std::string listen(Port port) const {
    if (Address{host}.is_loopback()) return address(port);
    return address(port, host.find(':') == std::string::npos ? "0.0.0.0" : "::");
  }
};

// A cluster keeps its layout in this file, so that --add-shard and --add-node can continue it.
inline constexpr const char* kLayoutFile = "layout.json";
// Some clients reject a server certificate with a longer life.
inline constexpr int kCertificateDays = 825;

Result<std::string> read_init_file(const std::filesystem::path& path);

struct Layout {
  std::string cluster_id;
  bool is_secure = true;
  bool is_packaged = false;  // the nodes run as the service of the Debian package
  bool awaits_form = false;  // the new nodes wait for `kvctl cluster form`
  std::optional<int64_t> base_port;
  std::vector<NewNode> nodes;
  std::size_t existing = 0;  // so many of the nodes have their files already

  // From the options, and with --add-shard or --add-node also from the directory's layout file.
  static Result<Layout> plan(Invocation& call, const std::filesystem::path& directory);
  // The layout of the directory, with the hosts of --hosts. The nodes keep their ports, so it fails
  // if a later --add-node would derive other ones from the hosts.
  static Result<Layout> moved(Invocation& call, const std::filesystem::path& directory);
  std::string to_json() const;

  std::vector<NewNode> new_nodes() const;
  std::vector<NewNode> group_of(const NewNode& node) const;
  bool is_sharded() const { return !nodes.front().shard.empty(); }
  bool is_replicated() const { return is_sharded() || nodes.size() > 1; }
};

}  // namespace kvhost::kvctl
