// The only part of the client that uses OpenSSL. Nothing else refers to it by name, so a program
// that does not call load_tls() does not link it.
#include <array>
#include <filesystem>
#include <mutex>

#include "kvhost/client/tls.hpp"
#include "kvhost/tls/session.hpp"
#include "socket.hpp"

namespace kvhost::client {
namespace {

constexpr std::size_t kRecordBytes = 16 << 10;

class TlsLink final : public Link {
 public:
  TlsLink(const tls::Context& context, const std::string& host, int descriptor)
      : Link(descriptor), session_(context, host) {}

  Result<bool> handshake() override {
    const std::lock_guard lock(mutex_);
    KVHOST_TRY(fill());
    Result<bool> is_done = session_.handshake();
    const Status flushed = flush();
    if (is_done) KVHOST_TRY(flushed);
    return is_done;
  }

  Result<std::size_t> send(std::string_view bytes) override {
    const std::lock_guard lock(mutex_);
    KVHOST_TRY(flush());
    if (!session_.output().empty()) return std::size_t{0};
    const std::string_view taken = bytes.substr(0, kRecordBytes);
    KVHOST_TRY(session_.encrypt(taken));
    // These bytes count as sent, because a part of them may leave even if this fails.
    static_cast<void>(flush());
    return taken.size();
  }

  bool has_unsent() override {
    const std::lock_guard lock(mutex_);
    return !session_.output().empty();
  }

  Status receive(std::string& into) override {
    const std::lock_guard lock(mutex_);
    const std::size_t before = into.size();
    const Status filled = fill();
    std::array<char, kRecordBytes> plain;
    for (std::size_t count = plain.size(); count == plain.size();) {
      KVHOST_TRY_ASSIGN(count, session_.decrypt(plain));
      into.append(plain.data(), count);
    }
    // The end of the stream is found again by the next call.
    return into.size() == before ? filled : Status();
  }

 private:
  Status fill() {
    ciphertext_.clear();
    KVHOST_TRY(Link::receive(ciphertext_));
    session_.feed(ciphertext_);
    return {};
  }
  Status flush() {
    if (session_.output().empty()) return {};
    KVHOST_TRY_ASSIGN(const std::size_t sent, Link::send(session_.output()));
    session_.consume_output(sent);
    return {};
  }

  std::mutex mutex_;
  tls::Session session_;
  std::string ciphertext_;
};

class OpenSslTls final : public Tls {
 public:
  explicit OpenSslTls(tls::Files files) : files_(std::move(files)) {
    // The program may change its working directory before a reload.
    for (std::string* path :
         {&files_.certificate.path, &files_.key.path, &files_.authorities.path}) {
      std::error_code failure;
      const std::filesystem::path absolute = std::filesystem::absolute(*path, failure);
      if (!path->empty() && !failure) *path = absolute.string();
    }
  }

  Status reload() const { return load(files_); }
  Status load(const tls::Files& files) const {
    KVHOST_TRY_ASSIGN(tls::Context loaded, tls::Context::for_client(files));
    const std::lock_guard lock(mutex_);
    context_ = std::move(loaded);
    return {};
  }
  std::unique_ptr<Link> link(const std::string& host, int descriptor) const override {
    const std::lock_guard lock(mutex_);
    return std::make_unique<TlsLink>(context_, host, descriptor);
  }

 private:
  tls::Files files_;
  mutable std::mutex mutex_;
  mutable tls::Context context_;
};

}  // namespace

Result<std::shared_ptr<const Tls>> load_tls(const TlsOptions& options) {
  if (options.cert_file.empty() && !options.key_file.empty()) {
    return Status(StatusCode::CONFIG_ERROR, "a client key requires a client certificate");
  }
  const tls::Files files{
      {"client certificate", options.cert_file},
      {"client key", options.key_file.empty() ? options.cert_file : options.key_file},
      {"CA certificate", options.ca_file},
      options.key_password};
  auto made = std::make_shared<const OpenSslTls>(files);
  KVHOST_TRY(made->load(files));
  return std::shared_ptr<const Tls>(std::move(made));
}

// Only load_tls() creates a Tls.
Status reload_tls(const Tls& tls) { return static_cast<const OpenSslTls&>(tls).reload(); }

}  // namespace kvhost::client
