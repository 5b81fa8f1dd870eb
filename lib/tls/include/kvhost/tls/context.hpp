// A certificate, its private key and the trusted authorities, as the files held them when they were
// loaded. Connections use TLS 1.2 or later, and cannot be resumed or renegotiated.
//
// Threads:   any; immutable.
// Errors:    CONFIG_ERROR, which names the option and the file.
#pragma once

#include <memory>
#include <string>

#include "kvhost/result.hpp"

struct ssl_ctx_st;

namespace kvhost::tls {

// A PEM file, and the option that named it. An empty path means that there is no file.
struct File {
  std::string option;
  std::string path;

  Status error(const std::string& text) const {
    return Status(StatusCode::CONFIG_ERROR, option + ": " + path + ": " + text)
        .with(KVH_DETAIL_OPTION, option)
        .with(KVH_DETAIL_PATH, path);
  }
};

struct Files {
  File certificate;
  File key;
  File authorities;
  std::string key_password;
};

class Context {
 public:
  // With authorities, the server asks for a client certificate and verifies it.
  static Result<Context> for_server(const Files& files, bool requires_client_certificate);
  // Without authorities, the client trusts those of the system. Its certificate is optional.
  static Result<Context> for_client(const Files& files);

  ssl_ctx_st* get() const { return context_.get(); }

 private:
  static Result<Context> load(const Files& files);

  std::shared_ptr<ssl_ctx_st> context_;
};

}  // namespace kvhost::tls
