// A transport over its real port, on a store in memory: what a hostile network does to it.
#include <atomic>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "host_pump.hpp"
#include "kind_checks.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/testing/test_client.hpp"
#include "kvhost/testing/under_test.hpp"
#include "process_facts.hpp"
#include "subject.hpp"
#include "tracked_store.hpp"

namespace kvhost::conformance {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::Completion;
using testing::TestClient;
using testing::TransportUnderTest;

// What speakers of many protocols say first. At least one of them is understood by most transports;
// the others are malformed input to them.
std::vector<std::string> greetings_for(const Subject& subject) {
  using namespace std::string_literals;
  std::vector<std::string> all = {
      "GET /apple HTTP/1.1\r\nHost: conformance\r\n\r\n",
      "PUT /apple HTTP/1.1\r\nHost: conformance\r\nContent-Length: 14\r\n\r\n{\"value\": \"1\"}",
      "*2\r\n$3\r\nGET\r\n$5\r\napple\r\n",
      "*3\r\n$3\r\nSET\r\n$5\r\napple\r\n$1\r\n1\r\n",
      "get apple\r\n",
      "GET apple\n",
      "SET apple 1\n",
      "set apple 0 0 1\r\n1\r\n",
      "{\"op\":\"get\",\"key\":\"apple\"}\n",
      "KVHT\x01\x00\x00\x00"s,
      "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"s,
      "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
  };
  for (const Sample& sample : subject.samples) all.push_back(sample.request);
  return all;
}

const std::vector<std::string>& malformed() {
  using namespace std::string_literals;
  static const std::vector<std::string> all = {
      std::string(1 << 20, 'a'),
      std::string(100000, '\n'),
      std::string(4096, '\0'),
      "\xff\xff\xff\xff\xff\xff\xff\xff",
      "\x00\x00\x00\x00\x7f\xff\xff\xff"s,
      "*1000000000\r\n",
      "*-1\r\n*0\r\n$-1\r\n",
      "$99999999999999999999\r\n",
      "GET / HTTP/1.1\r\nContent-Length: 99999999999999999999\r\n\r\n",
      "GET / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nFFFFFFFFFFFFFFFFF\r\n",
      "POST / HTTP/1.1\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET",
      "GET /" + std::string(200000, '%') + " HTTP/1.1\r\n\r\n",
      "GET / HTTP/9.9\r\n" + std::string(100000, 'h') + ": x\r\n\r\n",
      "set k 0 0 -1\r\n\r\nset k 0 0 4294967296\r\n",
  };
  return all;
}

// A transport at work with all that it needs.
class RunningTransport {
 public:
  static std::unique_ptr<RunningTransport> start(const Subject& subject, Report& report,
                                                 Completion completion = Completion::kThread) {
    std::unique_ptr<RunningTransport> service(new RunningTransport(completion));
    const kvh_component* const descriptor = load_subject(subject, report);
    if (descriptor == nullptr) return nullptr;
    if (subject.make_net) service->net = subject.make_net(service->host.table());
    service->host.offer(KVH_SERVICE_NET, service->net.get());
    auto component = create_subject(subject, *descriptor, service->host, report);
    if (!component) return nullptr;
    service->transport.emplace(std::move(*component));
    const Status started = service->transport->component().start();
    if (!started.is_ok()) {
      report.fail("start failed: " + started.to_string());
      return nullptr;
    }
    const auto addresses = service->transport->addresses();
    if (addresses.empty() || addresses.front().ends_with(":0")) {
      report.fail("addresses() does not report the actual port after start");
      return nullptr;
    }
    service->address = addresses.front();
    return service;
  }
  // No session, cursor or snapshot is left within some seconds.
  std::string leftovers() const {
    for (int i = 0; i < 2000; ++i) {
      if (store.open_sessions() + store.open_cursors() + store.open_snapshots() == 0) return {};
      pause_ms(10);
    }
    return count_text(store.open_sessions(), "session") + ", " +
           count_text(store.open_cursors(), "cursor") + " and " +
           count_text(store.open_snapshots(), "snapshot");
  }

  TrackedStore store;
  testing::FakeHost host{store.tracked_table()};
  HostPump pump{host};
  std::shared_ptr<const kvh_net> net;
  std::optional<TransportUnderTest> transport;
  std::string address;

 private:
  explicit RunningTransport(Completion completion) : store(completion) {}
};

// Figures differ from reply to reply (versions, dates, ids): each run of digits counts as one, and
// names of days and months as none.
std::string without_figures(const std::string& text) {
  std::string plain;
  std::size_t at = 0;
  while (at < text.size()) {
    const auto end = std::min(text.find('\n', at), text.size() - 1) + 1;
    const std::string line = text.substr(at, end - at);
    at = end;
    if (line.starts_with("Date:") || line.starts_with("X-Request-Id:")) continue;
    bool was_digit = false;
    for (const char c : line) {
      const bool is_digit = c >= '0' && c <= '9';
      if (is_digit && was_digit) continue;
      plain += is_digit ? '0' : c;
      was_digit = is_digit;
    }
  }
  return plain;
}

// All replies to `input`, given in pieces of `piece` bytes; they end when nothing comes for a while
// after `expected` bytes are there, or when the peer closes.
std::string replies(const std::string& address, const std::string& input, std::size_t piece,
                    std::size_t expected) {
  auto client = TestClient::connect(address);
  if (!client) return "(" + client.error().message() + ")";
  for (std::size_t at = 0; at < input.size(); at += piece) {
    if (!client->send(std::string_view(input).substr(at, piece))) break;
  }
  std::string text = expected == 0 ? std::string() : client->read(expected, seconds(10));
  return text + client->read_all(milliseconds(expected == 0 ? 400 : 100));
}

std::string beginning(const std::string& text) {
  std::string plain;
  for (const char c : text.substr(0, 60)) plain += c >= ' ' && c <= '~' ? c : '.';
  return "\"" + plain + "\"";
}

}  // namespace

void check_listening(const Subject& subject, Report& report) {
  auto service = RunningTransport::start(subject, report);
  if (!service) return;
  report.expect(TestClient::connect(service->address).has_value(),
                "nothing is listening on " + service->address);
  Subject same = subject;
  const kvh_component& descriptor = service->transport->component().descriptor();
  for (uint64_t i = 0; i < descriptor.option_count; ++i) {
    const auto& option = detail::strided(descriptor.options, descriptor.option_stride, i);
    const std::string path(detail::to_view(option.path));
    if (option.type == KVH_OPTION_ADDRESS && path.ends_with("listen")) {
      same.options[path] = service->address;
    }
  }
  auto rival = create_subject(same, descriptor, service->host, report);
  if (!rival) return;
  const Status taken = rival->start();
  report.expect(
      taken.code() == StatusCode::ADDRESS_IN_USE,
      "a port in use must be reported as address-in-use, but the error was: " + taken.to_string());
  report.expect(taken.message().find(service->address) != std::string::npos,
                "the error for a port in use does not name the address: " + taken.message());
  const std::string address = service->address;
  service->transport->component().stop();
  report.expect(!TestClient::connect(address), "the port is still open after stop");
}

void check_samples(const Subject& subject, Report& report) {
  if (subject.samples.empty())
    return report.skip("the protocol itself was not tested; pass --samples FILE");
  for (const bool is_bytewise : {false, true}) {
    auto service = RunningTransport::start(subject, report,
                                           is_bytewise ? Completion::kAtOnce : Completion::kThread);
    if (!service) return;
    std::optional<TestClient> client;
    for (const Sample& sample : subject.samples) {
      // Some protocols close the connection after a reply.
      if (!client || client->is_closed_by_peer(milliseconds(1))) {
        auto connected = TestClient::connect(service->address);
        if (!connected) return report.fail(connected.error().message());
        client.emplace(std::move(*connected));
      }
      const std::size_t piece = is_bytewise ? 1 : sample.request.size();
      for (std::size_t at = 0; at < sample.request.size(); at += piece) {
        client->send(std::string_view(sample.request).substr(at, piece));
      }
      std::string reply = client->read(sample.reply.size(), seconds(5));
      reply += client->read_all(milliseconds(100));
      if (sample.is_part && reply.find(sample.reply) == std::string::npos)
        reply += client->read_all(seconds(2));
      if (sample.is_part ? reply.find(sample.reply) != std::string::npos : reply == sample.reply)
        continue;
      return report.fail(beginning(sample.request) + (is_bytewise ? ", sent byte by byte," : "") +
                         " got " + beginning(reply) + "; expected " +
                         (sample.is_part ? "it to contain " : "") + beginning(sample.reply));
    }
    client.reset();
    service->transport->component().stop();
  }
  report.note(count_text(subject.samples.size(), "sample"));
}

void check_malformed_input(const Subject& subject, Report& report) {
  const std::vector<std::string> greetings = greetings_for(subject);
  auto service = RunningTransport::start(subject, report);
  if (!service) return;
  std::mt19937_64 random(subject.seed);
  constexpr int kClients = 150;
  for (int i = 0; i < kClients; ++i) {
    auto client = TestClient::connect(service->address);
    if (!client)
      return report.fail("the transport stopped accepting connections after client " +
                         std::to_string(i));
    const auto& list = random() % 2 == 0 ? greetings : malformed();
    std::string input = list[random() % list.size()];
    for (std::size_t flips = random() % 4; flips > 0; --flips) {
      input[random() % input.size()] = static_cast<char>(random());
    }
    if (random() % 3 == 0) input.resize(random() % input.size());
    if (random() % 5 == 0) input += input;
    client->send(input, milliseconds(200));
    switch (random() % 4) {
      case 0:
        client->reset();
        break;
      case 1:
        client->shut_down();
        (void)client->read_all(milliseconds(20));
        break;
      case 2:
        (void)client->read(1, milliseconds(20));
        break;
      default:
        break;
    }
  }
  report.expect(TestClient::connect(service->address).has_value(),
                "the transport no longer accepts connections");
  const std::string left = service->leftovers();
  report.expect(left.empty(), "resources are still open after all clients disconnected: " + left);
  service->transport->component().stop();
  report.note(std::to_string(kClients) + " clients");
}

void check_segmented_input(const Subject& subject, Report& report) {
  // The replies to an author's samples may depend on the requests before them.
  const std::vector<std::string> greetings = greetings_for({});
  constexpr std::size_t kRepeats = 10;
  auto service = RunningTransport::start(subject, report);
  if (!service) return;
  (void)service->store.put("apple", "1");
  int understood = 0;
  for (const auto& input : greetings) {
    const std::string whole = replies(service->address, input, input.size(), 0);
    const std::string cut = replies(service->address, input, 1, whole.size());
    report.expect(without_figures(whole) == without_figures(cut),
                  beginning(input) + " gets the reply " + beginning(whole) +
                      ", but when sent byte by byte it gets " + beginning(cut));
    std::string many;
    for (std::size_t i = 0; i < kRepeats; ++i) many += input;
    const std::string twice =
        replies(service->address, input + input, 2 * input.size(), 2 * whole.size());
    const bool ends_after_one = without_figures(twice) != without_figures(whole + whole);
    if (whole.empty() || ends_after_one) continue;
    ++understood;
    const std::string all = replies(service->address, many, many.size(), kRepeats * whole.size());
    std::string expected;
    for (std::size_t i = 0; i < kRepeats; ++i) expected += whole;
    report.expect(without_figures(all) == without_figures(expected),
                  std::to_string(kRepeats) + " pipelined copies of " + beginning(input) +
                      " got different replies than when sent one at a time");
  }
  service->transport->component().stop();
  report.note(std::to_string(understood) + " of " + std::to_string(greetings.size()) +
              " generic requests were tested with pipelining");
}

void check_drain(const Subject& subject, Report& report) {
  const std::vector<std::string> greetings = greetings_for(subject);
  auto service = RunningTransport::start(subject, report);
  if (!service) return;
  std::vector<TestClient> clients;
  for (int i = 0; i < 10; ++i) {
    auto client = TestClient::connect(service->address);
    if (!client)
      return report.fail("the transport did not accept a connection: " + client.error().message());
    const auto& input = greetings[static_cast<std::size_t>(i) % greetings.size()];
    // Some have sent half a request, some nothing.
    if (i % 2 == 0) client->send(std::string_view(input).substr(0, input.size() / 2));
    clients.push_back(std::move(*client));
  }
  constexpr auto kDeadline = seconds(3);
  const Status drained = service->transport->component().drain(kDeadline);
  report.expect(drained.is_ok(), "drain failed: " + drained.to_string());
  const auto begin = std::chrono::steady_clock::now();
  service->transport->component().stop();
  report.expect(std::chrono::steady_clock::now() - begin < seconds(30),
                "stop() did not return after drain()");
  const std::string left = service->leftovers();
  report.expect(left.empty(), "resources are still open after stop: " + left);
}

void check_stop_under_load(const Subject& subject, Report& report) {
  const std::vector<std::string> greetings = greetings_for(subject);
  for (const Completion completion : {Completion::kThread, Completion::kManual}) {
    auto service = RunningTransport::start(subject, report, completion);
    if (!service) return;
    std::atomic<bool> is_over{false};
    std::vector<std::thread> clients;
    for (std::size_t i = 0; i < 4; ++i) {
      clients.emplace_back([&, i] {
        std::size_t next = i;
        while (!is_over) {
          auto client = TestClient::connect(service->address);
          if (!client) return;
          for (int k = 0; k < 20 && !is_over; ++k) {
            if (!client->send(greetings[next++ % greetings.size()], milliseconds(50))) break;
            (void)client->read(1, milliseconds(5));
          }
        }
      });
    }
    pause_ms(300);
    // Calls that the store holds are completed while stop() waits for them.
    std::thread completer([&] {
      while (!is_over) {
        service->store.complete_all();
        pause_ms(5);
      }
    });
    service->transport->component().stop(seconds(10));
    is_over = true;
    completer.join();
    for (auto& client : clients) client.join();
    const std::string left = service->leftovers();
    report.expect(left.empty(), "still open after stop: " + left);
    report.expect(service->store.pending() == 0, "store calls are still in flight after stop");
  }
}

}  // namespace kvhost::conformance
