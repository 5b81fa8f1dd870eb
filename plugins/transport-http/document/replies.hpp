// The JSON that both the HTTP API and `kvctl --output json` write.
//
// Threads:   pure functions.
#pragma once

#include <boost/json.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/lease.hpp"

namespace kvhost::http {

// Sets `name`, or `name_base64` if the bytes are not UTF-8.
void put_bytes(boost::json::object& object, const std::string& name, std::string_view bytes);
// Like json::serialize(), but writes plain decimals: 1.5 instead of 1.5E0.
std::string plain_json(const boost::json::object& object);

boost::json::object lease_json(const LeaseInfo& lease, bool with_keys = false);
boost::json::object lease_list_json(const std::vector<LeaseInfo>& leases);

}  // namespace kvhost::http
