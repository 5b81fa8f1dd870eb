// The rows of the command table for init and user.
#include "command_table.hpp"

namespace kvhost::kvctl {

std::vector<CommandSpec> security_commands() {
  constexpr std::string_view kGroup = "security";
  constexpr OptionSpec kFile = {"file", "FILE", "the users file (default: users.toml)"};
  constexpr OptionSpec kPassword = {"password", "",
                                    "read a password from stdin instead of creating a token"};
  constexpr OptionSpec kCertificate = {
      "certificate", "", "create no token; the user logs in with a client certificate"};
  return {
      {kGroup,
       "init",
       "DIR",
       "write the files for a secure node, raft cluster or sharded cluster",
       1,
       1,
       {{"nodes", "N",
         "the number of nodes, or of nodes in each shard (default: 1, or one for each host)"},
        {"shards", "M", "write a sharded cluster of M raft groups"},
        {"add-shard", "", "add the files of one more shard to a DIR that --shards wrote"},
        {"hosts", "HOST[,…]", "the name or IP address of each node's machine (default: 127.0.0.1)"},
        {"base-port", "P",
         "use the ports from P: HTTP, TCP, Redis, metrics and replication, in this order. Each "
         "further node on the same host adds 10"},
        {"no-security", "", "write no certificates and users"},
        {"package", "", "use the directories of the Debian package's service for data and logs"},
        {"kubernetes", "NAMESPACE", "write the Secret for the Kubernetes manifests instead"}},
       &run_init,
       "Writes DIR/node1/node.toml and so on, with certificates and the token of the user root, "
       "and "
       "prints how to start the nodes and connect. DIR must be new or empty. Without --base-port, "
       "the first node on a host uses the default ports, and each further node adds 1."},
      {kGroup,
       "user add",
       "NAME",
       "add a user to a users file, and print the user's token",
       1,
       1,
       {{"role", "ROLE[,…]", "the user's roles (required)"}, kFile, kPassword, kCertificate},
       &run_user_add,
       "Creates the file if it does not exist. The file holds only a hash, so the token cannot be "
       "shown again. A node reads the file when it starts and on SIGHUP."},
      {kGroup, "user list", "", "list the users in a users file", 0, 0, {kFile}, &run_user_list},
      {kGroup,
       "user remove",
       "NAME",
       "remove a user from a users file",
       1,
       1,
       {kFile},
       &run_user_remove},
      {kGroup,
       "user rotate",
       "NAME",
       "replace a user's token or password",
       1,
       1,
       {kFile, kPassword, kCertificate},
       &run_user_rotate,
       "When a node reloads the file, the old token or password stops working, and the node closes "
       "the connections that logged in with it."},
  };
}

}  // namespace kvhost::kvctl
