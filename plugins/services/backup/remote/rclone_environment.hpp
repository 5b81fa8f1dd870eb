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

// Where a remote keeps its files, behind any wrappers such as crypt.
struct Storage {
  std::string name;  // of the innermost remote; empty for a local path
  std::string type;
  std::string path;
  // No wrapper looks up single objects in order to decide where a file is, as chunker does.
  bool is_direct = true;
};
// `configuration` is the output of `rclone config dump`.
Storage storage_of(const Variables& all, const RemotePath& remote,
                   const boost::json::value& configuration);

// Passes the AWS_… endpoint and region on, if `storage` is S3 and has none of its own.
void add_s3_variables(Variables& all, const Storage& storage,
                      const boost::json::value& configuration);

// The value of `key` in the remote `name`, or an empty string.
std::string remote_setting(const Variables& all, const boost::json::value& configuration,
                           const std::string& name, const std::string& key);

}  // namespace kvhost::backup
