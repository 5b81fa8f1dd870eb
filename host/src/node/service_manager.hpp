// Reports the node's state to systemd, or to any supervisor that sets NOTIFY_SOCKET.
//
// Threads:   any.
// Errors:    ignored. The node works without a supervisor.
#pragma once

#include <string_view>

namespace kvhost::host {

// `state` is a line of the sd_notify protocol, such as "READY=1".
void notify_service_manager(std::string_view state);

}  // namespace kvhost::host
