#include "server/resp_metrics.hpp"

#include "command/table.hpp"

namespace kvhost::resp {

RespMetrics::RespMetrics(const Metrics& metrics)
    : connections_(metrics.gauge("kvhost_resp_connections", "Open RESP connections.").series()),
      errors_(metrics.counter("kvhost_resp_errors_total", "RESP commands that returned an error.")
                  .series()),
      durations_(metrics
                     .histogram("kvhost_resp_command_duration_seconds",
                                "Time from receiving the last byte of a command until its reply is "
                                "ready; commands executed together count once.")
                     .series()) {
  const Family family = metrics.counter("kvhost_resp_commands_total",
                                        "RESP commands received, by command.", {"command"});
  for (const Command* const command : all_commands()) {
    commands_.push_back(family.series({command->full_name}));
  }
}

}  // namespace kvhost::resp
