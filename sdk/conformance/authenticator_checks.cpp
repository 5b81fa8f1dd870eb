// Sends an authenticator credentials that it cannot know, and checks how it refuses them.
#include <random>
#include <string>
#include <vector>

#include "host_pump.hpp"
#include "kind_checks.hpp"
#include "kvhost/testing/authenticator_under_test.hpp"
#include "subject.hpp"

namespace kvhost::conformance {
namespace {

constexpr std::string_view kMarkedSecret = "conformance-secret-8c1f4b7e";

std::vector<std::string> wrong_secrets(uint64_t seed) {
  const std::string marked(kMarkedSecret);
  std::vector<std::string> secrets = {
      "", marked, marked + std::string(1, '\0') + "x", marked + "%s%n\r\n\xff",
      marked + std::string(KVH_MAX_SECRET_BYTES - marked.size(), 'a'), "..",
      // An unsigned JWT for the user and the role "root".
      "eyJhbGciOiJub25lIn0.eyJzdWIiOiJyb290Iiwicm9sZXMiOlsicm9vdCJdfQ."};
  std::mt19937_64 random(seed);
  for (int i = 0; i < 8; ++i) {
    std::string& bytes = secrets.emplace_back(16 + random() % 200, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random());
  }
  return secrets;
}

// Calls `use(authenticator, host)` with a started instance.
template <typename Use>
void with_authenticator(const Subject& subject, Report& report, Use use) {
  const kvh_component* const descriptor = load_subject(subject, report);
  if (descriptor == nullptr) return;
  testing::FakeHost host;
  auto component = create_subject(subject, *descriptor, host, report);
  if (!component) return;
  testing::AuthenticatorUnderTest authenticator(std::move(*component));
  const HostPump pump(host);
  const Status started = authenticator.component().start();
  if (report.expect(started.is_ok(), "start failed: " + started.to_string())) {
    use(authenticator, host);
  }
  authenticator.component().stop();
}

}  // namespace

void check_wrong_credentials(const Subject& subject, Report& report) {
  with_authenticator(subject, report, [&](auto& authenticator, testing::FakeHost& host) {
    for (const std::string& secret : wrong_secrets(subject.seed)) {
      for (const std::string_view user : {"", "root", "default", "\xff\n"}) {
        testing::PendingLogin& login = authenticator.begin({user, secret});
        if (!report.expect(login.end.wait(), "authenticate did not call done")) return;
        const Status status = login.end.status();
        if (!report.expect(!status.is_ok(), "a random or empty secret of " +
                                                std::to_string(secret.size()) +
                                                " bytes was accepted") ||
            !report.expect(status.message().find(kMarkedSecret) == std::string::npos,
                           "an error message contains the secret")) {
          return;
        }
      }
    }
    report.expect(!host.logged(kMarkedSecret), "a log line contains the secret");
    report.expect(!authenticator.refresh({"conformance-user", {"root"}, 0, "unknown stamp"}),
                  "refresh accepted an identity that no instance has returned");
  });
}

void check_logins_end(const Subject& subject, Report& report) {
  with_authenticator(subject, report, [&](auto& authenticator, testing::FakeHost& /*host*/) {
    std::vector<testing::PendingLogin*> logins;
    logins.reserve(200);
    for (int i = 0; i < 200; ++i) {
      logins.push_back(&authenticator.begin({"root", "wrong-" + std::to_string(i)}));
    }
    authenticator.component().stop();
    for (const testing::PendingLogin* login : logins) {
      const int count = login->end.count();
      if (count == 1) continue;
      return report.fail("when stop returned, done had been called " + std::to_string(count) +
                         " times for a login; expected exactly once");
    }
  });
}

}  // namespace kvhost::conformance
