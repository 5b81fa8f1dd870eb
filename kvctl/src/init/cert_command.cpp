// cert renew: signs the certificates in a directory of `kvctl init` again.
//
// The keys stay, so every file is valid by itself. A node that reloads during the command, or after
// an interruption, therefore finds working certificates.
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <sstream>

#include "init/commands.hpp"
#include "init/init_layout.hpp"
#include "kvhost/base64.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/tls/authority.hpp"
#include "kvhost/tls/certificates.hpp"
#include "private_file.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

struct Renewal {
  std::filesystem::path directory;
  std::map<std::filesystem::path, std::string> files = {};  // the new contents
  std::map<std::string, std::string> new_hosts = {};        // by node id
  std::vector<std::string> renewed = {};
  std::vector<std::string> skipped = {};
};

// `name` ends in server.crt or peer.crt. Returns a certificate of another authority unchanged.
Result<std::string> renewed_text(Renewal& renewal, const std::string& name,
                                 const std::string& text) {
  const std::string stem = name.ends_with("peer.crt") ? "peer-ca" : "ca";
  tls::KeyPair authority;
  KVHOST_TRY_ASSIGN(authority.certificate, read_init_file(renewal.directory / (stem + ".crt")));
  KVHOST_TRY_ASSIGN(authority.key, read_init_file(renewal.directory / (stem + ".key")));
  const std::string& new_host = renewal.new_hosts[name.substr(0, name.find('/'))];
  const auto result = tls::renew_certificate(authority, text, kCertificateDays, new_host);
  if (!result)
    return result.error().with_context("cannot renew " + name + " with " + stem + ".key");
  (result->has_value() ? renewal.renewed : renewal.skipped).push_back(name);
  return result->value_or(text);
}

Status renew_nodes(Renewal& renewal) {
  std::vector<std::string> names;
  std::error_code failure;
  for (std::filesystem::directory_iterator at(renewal.directory, failure), end;
       !failure && at != end; at.increment(failure)) {
    for (const char* const file : {"/server.crt", "/peer.crt"}) {
      const std::string name = at->path().filename().string() + file;
      if (!name.starts_with("node")) continue;
      // A file that cannot be examined is listed too, so that reading it reports the cause.
      std::error_code ignored;
      if (status(renewal.directory / name, ignored).type() !=
          std::filesystem::file_type::not_found) {
        names.push_back(name);
      }
    }
  }
  if (failure) {
    return {StatusCode::IO_ERROR,
            "cannot read " + renewal.directory.string() + ": " + failure.message()};
  }
  std::ranges::sort(names);
  for (const std::string& name : names) {
    KVHOST_TRY_ASSIGN(const std::string old, read_init_file(renewal.directory / name));
    KVHOST_TRY_ASSIGN(std::string text, renewed_text(renewal, name, old));
    if (text != old) renewal.files[renewal.directory / name] = std::move(text);
  }
  return {};
}

Status renew_secret(Renewal& renewal, const std::filesystem::path& path) {
  KVHOST_TRY_ASSIGN(const std::string old, read_init_file(path));
  std::istringstream lines(old);
  std::string& text = renewal.files[path];
  for (std::string line; std::getline(lines, line); text += line + "\n") {
    std::string name;
    std::string value;
    std::istringstream(line) >> name >> value;
    if (!name.ends_with("-server.crt:") && !name.ends_with("-peer.crt:")) continue;
    name.pop_back();
    KVHOST_TRY_ASSIGN(const std::string certificate,
                      renewed_text(renewal, name, decode_base64(value).value_or("")));
    line.replace(line.rfind(value), value.size(), encode_base64(certificate));
  }
  return {};
}

Status write_renewal(const Renewal& renewal) {
  std::size_t written = 0;
  for (const auto& [path, content] : renewal.files) {
    if (const Status status = write_private_file(path, content); !status) {
      return status.with_message(status.message() +
                                 ". Renewed before that: " + count_text(written, "file") +
                                 ". Old and new certificates work together, so repeat the command");
    }
    ++written;
  }
  return {};
}

std::string rollout_steps(const Renewal& renewal) {
  const std::filesystem::path secret = renewal.directory / "secret.yaml";
  if (renewal.files.contains(secret)) {
    const std::string file = shell_word(secret);
    const std::string& text = renewal.files.at(secret);
    const std::size_t at = text.find("namespace:");
    std::string space = "NAMESPACE";
    if (at != std::string::npos) std::istringstream(text.substr(at)) >> space >> space;
    return "Apply the Secret, and restart one pod at a time:\n  kubectl apply -f " + file +
           "\n  kubectl --namespace " + space + " rollout restart statefulset/kvhost";
  }
  return "Copy each node's server.crt and peer.crt to its machine, unless it runs from this "
         "directory.\nThen reload the nodes in any order. No connection is interrupted:\n"
         "  kill -HUP PID    # with the package: sudo systemctl reload kvhost\n  kvctl doctor";
}

// A certificate is valid only as long as its authority.
void warn_of_short_authorities(Invocation& call, const std::filesystem::path& directory) {
  const auto end = std::chrono::milliseconds(engine::system_clock().wall_ms()) +
                   std::chrono::days(kCertificateDays);
  for (const char* const name : {"ca.crt", "peer-ca.crt"}) {
    const auto expiry = tls::first_expiry({name, directory / name});
    if (!expiry || std::chrono::seconds(*expiry) >= end) continue;
    call.streams.err << "warning: an authority in " << name
                     << " expires before the new certificates, so replace it in time\n";
  }
}

}  // namespace

Status run_cert_renew(Invocation& call) {
  if (call.arguments[0].empty()) {
    return call.usage("DIR: expected a directory, found an empty string");
  }
  Renewal renewal{std::filesystem::absolute(call.arguments[0]).lexically_normal()};
  const std::filesystem::path secret = renewal.directory / "secret.yaml";
  std::error_code failure;
  if (call.has("hosts")) {
    KVHOST_TRY_ASSIGN(const Layout layout, Layout::moved(call, renewal.directory));
    for (const NewNode& node : layout.nodes) renewal.new_hosts[node.id] = node.host;
    if (layout.is_replicated()) renewal.files[renewal.directory / kLayoutFile] = layout.to_json();
  }
  Status prepared = exists(secret, failure) ? renew_secret(renewal, secret) : renew_nodes(renewal);
  if (prepared.is_ok() && renewal.renewed.empty()) {
    prepared = {
        StatusCode::INVALID_ARGUMENT,
        renewal.directory.string() +
            " has no nodes that `kvctl init` has written; pass the directory that holds ca.key"};
  }
  if (!prepared) return prepared.with_message(prepared.message() + "; nothing was written");
  KVHOST_TRY(write_renewal(renewal));
  for (const std::string& name : renewal.skipped) {
    call.streams.err << "warning: " << name
                     << " was not renewed, because another authority signed it\n";
  }
  warn_of_short_authorities(call, renewal.directory);
  call.print("Renewed " + count_text(renewal.renewed.size(), "certificate") + " in " +
                 renewal.directory.string() + " for " + std::to_string(kCertificateDays) +
                 " days.\n\n" + rollout_steps(renewal),
             {{"renewed", boost::json::value_from(renewal.renewed)},
              {"skipped", boost::json::value_from(renewal.skipped)},
              {"days", kCertificateDays}});
  return {};
}

}  // namespace kvhost::kvctl
