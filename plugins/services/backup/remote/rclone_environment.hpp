// The environment variables with which rclone runs.
//
// Threads:   any, while nothing changes the process's environment.
#pragma once

#include <boost/json/fwd.hpp>
#include <chrono>
#include <map>
#include <string>

#include "remote/remote_path.hpp"

namespace kvhost::backup {

using Variables = std::map<std::string, std::string>;

// This process's variables with defaults for rclone, and without those that would change what
// rclone prints or which files it handles.
Variables rclone_variables(const RemotePath& remote, std::chrono::milliseconds timeout);

// Passes the AWS_… endpoint and region on, if `remote` leads to S3 and has none of its own.
// `configuration` is the output of `rclone config dump`.
void add_s3_variables(Variables& all, const RemotePath& remote,
                      const boost::json::value& configuration);

// The value of `key` in the remote `name`, or an empty string.
std::string remote_setting(const Variables& all, const boost::json::value& configuration,
                           const std::string& name, const std::string& key);

}  // namespace kvhost::backup
