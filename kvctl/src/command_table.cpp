#include "command_table.hpp"

#include "data/commands.hpp"

namespace kvhost::kvctl {

const std::vector<CommandSpec>& command_table() {
  static const std::vector<CommandSpec> all = [] {
    std::vector<CommandSpec> list;
    for (const auto family :
         {&data_commands, &history_commands, &transfer_commands, &lease_commands, &node_commands,
          &compaction_commands, &activity_commands, &backup_commands, &cluster_commands,
          &shard_commands, &init_commands, &user_commands, &encryption_commands, &offline_commands,
          &plugin_commands, &tools_commands}) {
      const bool uses_keys =
          family == &data_commands || family == &history_commands || family == &transfer_commands;
      for (auto& command : family()) {
        const bool gets_option = uses_keys || command.name == "lock" || command.name == "du";
        if (gets_option) command.options.push_back(kSpace);
        command.uses_space = gets_option || command.name == "compact";
        list.push_back(std::move(command));
      }
    }
    return list;
  }();
  return all;
}

const std::vector<OptionSpec>& global_options() {
  static const std::vector<OptionSpec> all = {
      {"endpoint", "HOST:PORT[,…]", "the nodes to try, in order (default: 127.0.0.1:9090)"},
      {"user", "NAME", "the user to log in as; a token needs none"},
      {"token-file", "FILE", "log in with the token or password in FILE"},
      {"cacert", "FILE", "use TLS, and trust the authorities in FILE"},
      {"tls", "", "use TLS, and trust the authorities of the system"},
      {"cert", "FILE", "use TLS, and present the client certificate in FILE"},
      {"key", "FILE", "the private key for --cert"},
      {"output", "text|json|table", "the output format (default: text)"},
      {"timeout", "DURATION",
       "the timeout for each request (default: 5s, but none for a task that reads all data)"},
      {"help", "", "show help for the command"},
      {"version", "", "print the version of kvctl"},
  };
  return all;
}

}  // namespace kvhost::kvctl
