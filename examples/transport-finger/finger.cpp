// A transport that answers one question per connection, as finger (RFC 1288) does for users: the
// client sends a key and a newline, gets the value, and the connection ends.
//
// Threads:   start, drain and stop on the control thread; one thread of its own waits in poll() and
//            never for the store. The store answers on any thread, and wakes it.
// Lifetime:  stop() returns when the thread is joined and no call of the store is under way.
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <functional>
#include <kvhost/listen.hpp>
#include <kvhost/plugin.hpp>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace {

// What the store says about a key; shared with the call that is under way.
struct Answer {
  std::mutex mutex;
  bool is_there = false;
  std::string text;
};

struct Client {
  kvhost::ScopedFd socket;
  uint64_t session = 0;
  std::string question;
  std::shared_ptr<Answer> answer;  // once the question is whole
  std::size_t sent = 0;
  bool is_ending = false;  // all is sent; what still comes is read and forgotten
  bool is_asked() const { return answer != nullptr; }
  bool is_answered() const {
    if (!is_asked()) return false;
    const std::lock_guard lock(answer->mutex);
    return answer->is_there;
  }
};

class Finger final : public kvhost::Transport {
 public:
  static constexpr auto kOptions =
      kvhost::options(kvhost::address("listen", "127.0.0.1:7979").doc("the address to listen on"),
                      kvhost::integer("max_clients", 256)
                          .min(1)
                          .max(10000)
                          .doc("the maximum number of client connections"));

  static kvhost::Result<std::unique_ptr<Finger>> create(kvhost::Context& context,
                                                        const kvhost::Config& config) {
    KVHOST_TRY_ASSIGN(const auto store, kvhost::Store::from(context));
    return std::make_unique<Finger>(store, context.node().max_key_bytes, config);
  }
  Finger(kvhost::Store store, uint64_t max_key, const kvhost::Config& config)
      : store_(store),
        max_key_(max_key),
        listen_(config.string("listen")),
        max_clients_(static_cast<std::size_t>(config.integer("max_clients"))) {}
  ~Finger() override { stop({}); }

  kvhost::Status start() override {
    KVHOST_TRY_ASSIGN(kvhost::ListeningSocket listening, kvhost::listen_on(listen_));
    address_ = listening.address;
    listener_ = std::move(listening.fd);
    wake_event_.reset(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    thread_ = std::thread([this] { run(); });
    return {};
  }
  void drain(kvhost::Deadline deadline, std::function<void()> drained) override {
    {
      const std::lock_guard lock(drain_mutex_);
      drain_deadline_ = deadline;
      drained_ = std::move(drained);
    }
    wake();
  }
  void stop(kvhost::Deadline) override {
    is_stopping_ = true;
    if (thread_.joinable()) {
      wake();
      thread_.join();
    }
    listener_.reset();
    wake_event_.reset();
  }
  std::vector<std::string> addresses() const override { return {address_}; }

 private:
  void wake() const {
    const uint64_t one = 1;
    (void)!::write(wake_event_.get(), &one, sizeof(one));
  }
  bool is_draining() const {
    const std::lock_guard lock(drain_mutex_);
    return drained_ != nullptr;
  }

  void run() {
    for (;;) {
      const bool is_ending = is_stopping_ || is_draining();
      if (is_ending) listener_.reset();
      const auto ready = wait();
      for (std::size_t i = 0; auto& client : clients_) serve(client, ready[2 + i++].revents);
      clients_.remove_if([this](Client& client) { return is_over(client); });
      if (ready[1].revents != 0 && listener_.is_open()) accept_all();
      end_drain();
      if (is_stopping_ && clients_.empty()) return;
    }
  }

  // The wake event, the listener and then the clients.
  std::vector<pollfd> wait() const {
    std::vector<pollfd> files = {{wake_event_.get(), POLLIN, 0}, {listener_.get(), POLLIN, 0}};
    for (const auto& client : clients_) {
      short wanted = POLLIN;
      if (client.is_asked() && !client.is_ending) wanted = client.is_answered() ? POLLOUT : 0;
      // Who waits for the store has nothing to be polled for.
      files.push_back({wanted == 0 ? -1 : client.socket.get(), wanted, 0});
    }
    constexpr int kTickMs = 50;  // deadlines of a drain are looked at this often
    ::poll(files.data(), files.size(), is_draining() || is_stopping_ ? kTickMs : -1);
    uint64_t count = 0;
    (void)!::read(wake_event_.get(), &count, sizeof(count));
    return files;
  }

  void accept_all() {
    for (;;) {
      Client client;
      client.socket.reset(
          ::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
      if (!client.socket.is_open()) return;
      const auto session = clients_.size() < max_clients_
                               ? store_.open_session("finger", "")
                               : kvhost::Result<uint64_t>(kvhost::Status(
                                     kvhost::StatusCode::OVERLOADED, "too many clients"));
      if (!session) continue;
      client.session = *session;
      clients_.push_back(std::move(client));
    }
  }

  void serve(Client& client, short events) {
    if (events == 0 || !client.socket.is_open()) return;
    if (client.is_answered() && !client.is_ending) return send_answer(client);
    char bytes[4096];
    const ssize_t count = ::recv(client.socket.get(), bytes, sizeof(bytes), 0);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (count <= 0) return client.socket.reset();
    if (client.is_ending) return;
    client.question.append(bytes, static_cast<std::size_t>(count));
    const auto end = client.question.find('\n');
    if (end != std::string::npos) {
      client.question.erase(end);
      if (client.question.ends_with('\r')) client.question.pop_back();
      ask(client);
    } else if (client.question.size() > max_key_ + 1) {
      client.socket.reset();
    }
  }

  void ask(Client& client) {
    client.answer = std::make_shared<Answer>();
    kvhost::Call call;
    call.session = client.session;
    const std::string_view key = client.question;
    const auto text = std::make_shared<std::string>("no such key\n");
    store_.read(
        call, std::span(&key, 1),
        [text](const kvhost::EntryView& entry) {
          if (entry.found) *text = std::string(entry.value) + "\n";
        },
        [this, text, answer = client.answer](const kvhost::Status& status) {
          // Under the lock, so that nobody who sees the answer takes the loop away before it is
          // woken.
          const std::lock_guard lock(answer->mutex);
          answer->text = status.is_ok() ? *text : status.to_string() + "\n";
          answer->is_there = true;
          wake();
        });
  }

  static void send_answer(Client& client) {
    const std::string_view rest = std::string_view(client.answer->text).substr(client.sent);
    const ssize_t count = ::send(client.socket.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (count > 0) client.sent += static_cast<std::size_t>(count);
    if (count < 0) return client.socket.reset();
    // Not closed at once: a socket with unread input would be reset, and the answer lost.
    client.is_ending = client.sent == client.answer->text.size();
    if (client.is_ending) ::shutdown(client.socket.get(), SHUT_WR);
  }

  // Gone, or not to be waited for; who waits for the store stays until it has answered.
  bool is_over(Client& client) const {
    const bool is_waiting = client.is_asked() && !client.is_answered();
    if (is_waiting) return false;
    const bool is_idle = !client.is_asked() || client.is_ending;
    if (is_stopping_ || (is_draining() && is_idle)) client.socket.reset();
    if (client.socket.is_open()) return false;
    store_.close_session(client.session);
    return true;
  }

  void end_drain() {
    if (listener_.is_open()) return;  // the drain began in the middle of this round
    std::unique_lock lock(drain_mutex_);
    if (drained_ == nullptr) return;
    if (!clients_.empty() && std::chrono::steady_clock::now() < drain_deadline_) return;
    const auto drained = std::exchange(drained_, nullptr);
    lock.unlock();
    drained();
  }

  const kvhost::Store store_;
  const uint64_t max_key_;
  const std::string listen_;
  const std::size_t max_clients_;

  // Fixed between start() and stop().
  std::string address_;
  kvhost::ScopedFd wake_event_;
  std::thread thread_;

  // The thread's.
  kvhost::ScopedFd listener_;
  std::list<Client> clients_;

  std::atomic<bool> is_stopping_{false};
  mutable std::mutex drain_mutex_;
  kvhost::Deadline drain_deadline_;
  std::function<void()> drained_;
};

}  // namespace

KVHOST_PLUGIN("org.example.finger", "1.0.0",
              kvhost::transport<Finger>(
                  "finger", "returns one key per connection, like the finger protocol"));
