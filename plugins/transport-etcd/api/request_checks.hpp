// The checks of a request that need no data, in etcd's order and with its errors.
//
// Threads:   any.
#pragma once

#include "kvhost/status.hpp"
#include "rpc/messages.hpp"

namespace kvhost::etcd {

Status check_request(const pb::RangeRequest& request);
Status check_request(const pb::PutRequest& request);
// The sizes of nested transactions add up, so `max_ops` also limits their depth.
Status check_request(const pb::TxnRequest& request, int max_ops);

}  // namespace kvhost::etcd
