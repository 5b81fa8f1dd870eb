// The rows of the command table for init, user and role.
#include "command_table.hpp"
#include "stored_users.hpp"

namespace kvhost::kvctl {

std::vector<CommandSpec> security_commands() {
  constexpr std::string_view kGroup = "security";
  constexpr OptionSpec kFile = {"file", "FILE", "the users file (default: users.toml)"};
  constexpr OptionSpec kPassword = {"password", "",
                                    "read a password from stdin instead of creating a token"};
  constexpr OptionSpec kCertificate = {
      "certificate", "", "create no token; the user logs in with a client certificate"};
  constexpr OptionSpec kStored = {"stored", "",
                                  "use the running cluster's users instead of a file"};
  constexpr OptionSpec kRole = {"role", "ROLE[,…]", "the user's roles"};
  const auto with_grants = [](std::vector<OptionSpec> options) {
    for (const OptionSpec& option : grant_options()) options.push_back(option);
    return options;
  };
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
        {"add-node", "", "add the files of one more member to a cluster's DIR"},
        {"shard", "SHARD", "with --add-node, the shard that gets the member"},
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
       "cert renew",
       "DIR",
       "renew the certificates in a directory that init wrote",
       1,
       1,
       {},
       &run_cert_renew,
       "Signs the server and peer certificates of all nodes, or of the Kubernetes Secret, for "
       "another 825 days, and prints how to roll them out. The keys, names and authorities stay."},
      {kGroup, "user add", "NAME",
       "add a user to the cluster or to a users file, and print the user's token", 1, 1,
       with_grants({kStored, kRole, kFile, kPassword, kCertificate}), &run_user_add,
       "Only a hash is kept, so the token cannot be shown again. With --stored, the user works on "
       "all members and shards when the command returns, and can have grants of its own. Otherwise "
       "the command creates or edits the file, which a node reads when it starts and on SIGHUP. "
       "The locks of Redis libraries need the right script."},
      {kGroup, "user update", "NAME", "replace all roles, grants and rights of a user", 1, 1,
       with_grants({kStored, kRole, kFile}), &run_user_update,
       "The user keeps only what the options name. Its token or password stays valid, and the "
       "change also applies to its open connections. Only a user with --stored can have grants and "
       "rights of its own."},
      {kGroup, "user list", "", "list the users", 0, 0, {kStored, kFile}, &run_user_list},
      {kGroup, "user remove", "NAME", "remove a user", 1, 1, {kStored, kFile}, &run_user_remove},
      {kGroup,
       "user rotate",
       "NAME",
       "replace a user's token or password",
       1,
       1,
       {kStored, kFile, kPassword, kCertificate},
       &run_user_rotate,
       "The old token or password stops working, and its connections are closed. For a users file, "
       "that happens when a node reloads it."},
      {kGroup, "role add", "NAME", "store a role in the cluster", 1, 1, grant_options(),
       &run_role_change},
      {kGroup, "role update", "NAME", "replace all grants and rights of a stored role", 1, 1,
       grant_options(), &run_role_change},
      {kGroup, "role list", "", "list the stored roles", 0, 0, {}, &run_role_list},
      {kGroup, "role remove", "NAME", "remove a stored role", 1, 1, {}, &run_role_change},
  };
}

}  // namespace kvhost::kvctl
