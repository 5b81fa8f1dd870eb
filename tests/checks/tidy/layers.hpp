// Which folders may include which. The picture in docs/ARCHITECTURE.md shows the same.
#pragma once

#include <string>
#include <vector>

// What a layer may include besides its own files. The first row that matches a file applies.
struct Layer {
  std::string folder;
  std::vector<std::string> may_include;
  std::vector<std::string> banned_libraries;
};

inline const std::vector<Layer>& layers() {
  static const std::string sdk = "sdk/include";
  static const std::string core = "core/include";
  static const std::string support = "lib/support/include";
  static const std::string diagnosis = "lib/diagnosis/include";
  static const std::string tls = "lib/tls/include";
  static const std::string store = "lib/store/src";
  static const std::string datadir = "lib/datadir/include";
  static const std::string net = "lib/net/include";
  static const std::vector<Layer> list = {
      {"sdk", {}, {"boost/", "openssl/"}},
      {"core/encryption", {sdk, core, "core/src"}, {"boost/"}},
      {"core", {sdk}, {"boost/", "openssl/"}},
      {"lib/support", {sdk}, {"boost/", "openssl/"}},
      {"lib/diagnosis", {sdk, support}, {"boost/asio", "openssl/"}},
      {"lib/store", {sdk, support, diagnosis, core}, {"boost/asio", "openssl/"}},
      {"lib/datadir", {sdk, support, diagnosis, core, store}, {"boost/asio", "openssl/"}},
      {"lib/healing", {sdk, support, diagnosis, core, store, datadir}, {"boost/asio", "openssl/"}},
      {"lib/tls", {sdk}, {"boost/"}},
      {"lib/net", {sdk, support, tls}, {"openssl/"}},
      {"lib/security",
       {sdk, support, diagnosis, core, tls, store, net, "plugins/auth/static"},
       {"openssl/"}},
      {"host",
       {sdk, support, diagnosis, core, tls, store, net, datadir, "lib/security/include",
        "lib/healing/include"},
       {"openssl/"}},
      {"client", {sdk, support, tls}, {"openssl/"}},
      {"kvctl/templates", {sdk}, {}},
      {"kvctl",
       {sdk, "sdk/conformance", support, diagnosis, core, "host/include", net, "client/include",
        tls, "plugins/auth/static", "plugins/services/backup/remote",
        "plugins/transport-http/document"},
       {"openssl/"}},
      // The minimal TCP client needs the codec.
      {"bench/kvbench/server", {sdk, support, "bench", "client/include", "client/wire"}, {}},
      {"bench", {sdk, support, core, "client/include"}, {}},
      {"plugins/transport-tcp", {sdk, "client/wire"}, {}},
      {"plugins/services/sharding", {sdk, "client/include"}, {}},
      {"plugins", {sdk}, {}},
      {"examples/client-mirror", {sdk, "client/include"}, {}},
      {"examples/engine-embedded", {sdk, core}, {}},
      {"examples", {sdk}, {}},
  };
  return list;
}
