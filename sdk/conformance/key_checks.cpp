// Loads a provider's keys as the host does, and checks their quality and their secrecy.
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <fstream>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "host_pump.hpp"
#include "kind_checks.hpp"
#include "kvhost/base64.hpp"
#include "kvhost/read_file.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/testing/key_provider_under_test.hpp"
#include "process_facts.hpp"
#include "subject.hpp"

namespace kvhost::conformance {
namespace {

using Keys = std::vector<std::string>;

// Fewer than one random key in 10^12 has so few different bytes, but any 32 hex digits do.
constexpr std::size_t kTooFewByteValues = 16;

// One instance's whole life.
Result<Keys> load_keys_once(const kvh_component& descriptor, const testing::Values& values,
                            testing::FakeHost& host) {
  host.offer(KVH_SERVICE_JOURNAL, nullptr);
  host.offer(KVH_SERVICE_NET, nullptr);
  const HostPump pump(host);
  KVHOST_TRY_ASSIGN(auto component, testing::Component::create(descriptor, host, values));
  testing::KeyProviderUnderTest provider(std::move(component));
  KVHOST_TRY(provider.component().start());
  Result<Keys> keys = provider.load();
  provider.component().stop();
  return keys;
}

// A provider whose first load has succeeded, unless `keys` is empty.
struct KeyTrial {
  KeyTrial(const Subject& subject, Report& report) : descriptor(load_subject(subject, report)) {
    if (descriptor == nullptr) return;
    values = values_for(subject, *descriptor);
    Result<Keys> loaded = load_keys_once(*descriptor, values, host);
    if (loaded) {
      keys = std::move(*loaded);
      return;
    }
    report.fail("loading the keys failed: " + loaded.error().to_string() +
                (subject.options.empty() ? ". Pass the options it needs with --options FILE" : ""));
  }

  const kvh_component* const descriptor;
  testing::FakeHost host;
  testing::Values values;
  Keys keys;
};

std::string key_in_hex(std::string_view key, std::string_view digits) {
  std::string text;
  for (const char c : key) {
    const auto byte = static_cast<unsigned char>(c);
    text += {digits[byte >> 4], digits[byte & 15]};
  }
  return text;
}

bool reveals_a_key(std::string_view text, const Keys& keys) {
  return std::ranges::any_of(keys, [text](const std::string& key) {
    // 24 bytes are enough to recognize it, and their base64 has no padding.
    const std::string part = key.substr(0, 24);
    const std::array forms = {part, encode_base64(part), encode_base64url(part),
                              key_in_hex(part, "0123456789abcdef"),
                              key_in_hex(part, "0123456789ABCDEF")};
    return std::ranges::any_of(
        forms, [text](const std::string& form) { return text.find(form) != std::string::npos; });
  });
}

bool has_logged_a_key(const testing::FakeHost& host, const Keys& keys) {
  return std::ranges::any_of(host.lines(),
                             [&](const std::string& line) { return reveals_a_key(line, keys); });
}

// The content of each file that holds a key, by the option that names the file.
std::map<std::string, std::string> files_with_keys(const KeyTrial& trial) {
  std::map<std::string, std::string> files;
  for (const auto& [name, value] : trial.values) {
    const kvh_option* const option = find_option(*trial.descriptor, name);
    if (option == nullptr || option->type != KVH_OPTION_PATH) continue;
    std::string content = read_file(value, uint64_t{1} << 20).value_or("");
    if (reveals_a_key(content, trial.keys)) files[name] = std::move(content);
  }
  return files;
}

// Makes connect() and execve() fail in the calling thread, and in the threads that it starts.
bool cut_off_this_thread() {
  std::array<sock_filter, 5> program = {{
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
      {BPF_JMP | BPF_JEQ | BPF_K, 2, 0, SYS_connect},
      {BPF_JMP | BPF_JEQ | BPF_K, 1, 0, SYS_execve},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ERRNO | EACCES},
  }};
  const sock_fprog filter{program.size(), program.data()};
  return ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
         ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

}  // namespace

void check_keys(const Subject& subject, Report& report) {
  const KeyTrial trial(subject, report);
  if (trial.keys.empty()) return;
  std::set<std::string> seen;
  for (std::size_t i = 0; i < trial.keys.size(); ++i) {
    const std::string& key = trial.keys[i];
    const std::string name = "key " + std::to_string(i + 1);
    report.expect(seen.insert(key).second, name + " repeats an earlier key; return each key once");
    const std::size_t byte_values = std::set(key.begin(), key.end()).size();
    report.expect(byte_values > kTooFewByteValues,
                  name + " is not random: it has only " + count_text(byte_values, "byte value"));
  }
  report.expect(!reveals_a_key(read_file(subject.file, uint64_t{1} << 30).value_or(""), trial.keys),
                "a key is a constant in the plugin's file; fetch it in load");
  report.note(count_text(trial.keys.size(), "key"));
}

void check_same_keys(const Subject& subject, Report& report) {
  KeyTrial trial(subject, report);
  if (trial.keys.empty()) return;
  const ProcessFacts before = ProcessFacts::now();
  for (int i = 0; i < 3; ++i) {
    // A node can lose its data directory, and the members of a cluster do not share theirs.
    testing::FakeHost host;
    const Result<Keys> again = load_keys_once(*trial.descriptor, trial.values, host);
    if (!again) return report.fail("a later load failed: " + again.error().to_string());
    if (*again == trial.keys) continue;
    return report.fail(
        "a new instance returned other keys, or another order; a restarted node could not read its "
        "data");
  }
  if ((trial.descriptor->flags & KVH_COMPONENT_FOREIGN_RUNTIME) != 0) return;
  const std::string left = left_behind(before);
  report.expect(left.empty(), "leaked after load and destroy: " + left);
}

void check_secret_keys(const Subject& subject, Report& report) {
  KeyTrial trial(subject, report);
  if (trial.keys.empty()) return;
  const testing::TemporaryFolder folder;
  // A parser is most likely to quote a key when the key's line is malformed.
  for (const auto& [option, content] : files_with_keys(trial)) {
    testing::Values values = trial.values;
    values[option] = folder.path() + "/malformed";
    std::ofstream(values[option], std::ios::binary)
        << '!' << content.substr(0, content.find_last_not_of("\r\n") + 1) << "!\n";
    const Status failure = load_keys_once(*trial.descriptor, values, trial.host).status();
    report.expect(!reveals_a_key(failure.to_string(), trial.keys),
                  "the error for a malformed file in the option " + option + " contains a key");
  }
  report.expect(!has_logged_a_key(trial.host, trial.keys), "a log line contains a key");
}

void check_no_early_fetch(const Subject& subject, Report& report) {
  KeyTrial trial(subject, report);
  if (trial.keys.empty()) return;
  const testing::TemporaryFolder folder;
  testing::Values values = trial.values;
  for (const auto& file : files_with_keys(trial)) values[file.first] = folder.path() + "/missing";
  Status created;
  std::thread([&] {
    if (!cut_off_this_thread()) report.note("this kernel cannot filter system calls");
    created = testing::Component::create(*trial.descriptor, trial.host, values).status();
  }).join();
  report.expect(created.is_ok(),
                "create failed without the key files, the network and other programs: " +
                    created.to_string() + ". Fetch the keys in load");
}

}  // namespace kvhost::conformance
