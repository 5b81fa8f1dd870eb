#include "init/init_joiner.hpp"

#include <algorithm>
#include <sstream>

#include "kvhost/shell_text.hpp"

namespace kvhost::kvctl {
namespace {

bool replace_first(std::string& text, const std::string& from, const std::string& to) {
  const std::size_t at = text.find(from);
  if (at != std::string::npos) text.replace(at, from.size(), to);
  return at != std::string::npos || from == to;
}

// The parts of a node.toml that name the node.
std::vector<std::string> own_settings(const NewNode& node) {
  std::vector<std::string> parts = {"\nid = \"" + node.id + "\"",
                                    "\naddress = \"" + node.address(Port::kPeer) + "\"",
                                    "://" + node.address(Port::kHttp) + "\""};
  for (const Port port : {Port::kHttp, Port::kTcp, Port::kResp, Port::kPeer}) {
    parts.push_back("listen = \"" + node.listen(port) + "\"");
  }
  return parts;
}

std::string without_bootstrap(const std::string& text) {
  std::istringstream lines(text);
  std::string rest;
  for (std::string line; std::getline(lines, line);) {
    const std::size_t start = line.find_first_not_of("# \t");
    const std::string setting = start == std::string::npos ? "" : line.substr(start);
    if (!setting.starts_with("bootstrap") && !setting.starts_with("Once the cluster has formed")) {
      rest += line + "\n";
    }
  }
  return rest;
}

std::string peer_entry(const NewNode& peer) {
  return "  { id = \"" + peer.id + "\", address = \"" + peer.address(Port::kPeer) + "\" },";
}

}  // namespace

std::string peers_option(const NewNode& node, const std::vector<NewNode>& group) {
  std::string text = "\npeers = [\n";
  for (const NewNode& peer : group) {
    if (peer.id != node.id) text += peer_entry(peer) + "\n";
  }
  return text + "]";
}

std::optional<std::string> adapt_node_file(std::string text, const NewNode& model,
                                           const NewNode& joiner,
                                           const std::vector<NewNode>& group) {
  std::erase(text, '\r');
  text = without_bootstrap(text);
  const std::vector<std::string> from = own_settings(model);
  const std::vector<std::string> to = own_settings(joiner);
  for (std::size_t i = 0; i < from.size(); ++i) {
    if (!replace_first(text, from[i], to[i])) return std::nullopt;
  }
  // An operator may have moved the metrics from the loopback address to the node's own.
  const auto move_metrics = [&](const std::string& from_host, const std::string& to_host) {
    const std::string old = "listen = \"" + model.address(Port::kMetrics, from_host) + "\"";
    return text.find(old) != std::string::npos &&
           replace_first(text, old, "listen = \"" + joiner.address(Port::kMetrics, to_host) + "\"");
  };
  if (!move_metrics("127.0.0.1", joiner.local_host()) && !move_metrics(model.host, joiner.host) &&
      !move_metrics("0.0.0.0", "0.0.0.0")) {
    return std::nullopt;
  }
  const std::size_t start = text.find("\npeers = [\n");
  const std::size_t end = text.find("\n]", start);
  if (end == std::string::npos) return std::nullopt;
  return text.replace(start, end + 2 - start,
                      peers_option(joiner, group) + "\nbootstrap = \"existing\"");
}

std::vector<std::string> unadapted_listeners(const std::string& text, const NewNode& model,
                                             const NewNode& joiner) {
  const bool shares_host = model.host == joiner.host;
  std::vector<std::string> found;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const auto has = [&](const std::string& part) { return line.find(part) != std::string::npos; };
    const auto is_own_port = [&](int64_t port) { return has(":" + std::to_string(port) + "\""); };
    if (line.starts_with('#') || !has("listen") || !has(":")) continue;
    if (std::ranges::any_of(joiner.ports, is_own_port)) continue;
    if (shares_host || has(model.host)) found.push_back(line);
  }
  return found;
}

std::string joining_steps(const NewNode& joiner) {
  const std::string address = " --address " + shell_word(joiner.address(Port::kPeer));
  const bool is_sharded = !joiner.shard.empty();
  return "\nThen either replace a dead member with it, or add it:\n  kvctl cluster replace NODE "
         "--with " +
         shell_word(joiner.id) + address +
         (is_sharded ? " --shard " + shell_word(joiner.shard) : "") + "\n  kvctl cluster add " +
         shell_word(joiner.id) + address +
         (is_sharded ? "    # with an --endpoint of " + joiner.shard : "") + "\n\nAdd " +
         joiner.address(Port::kTcp) +
         " to your clients' endpoints, and this line to the other members' `peers`:\n" +
         peer_entry(joiner);
}

}  // namespace kvhost::kvctl
