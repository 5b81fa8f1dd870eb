#include "diagnosis/encryption_findings.hpp"

#include <algorithm>
#include <string>

#include "diagnosis/disk_findings.hpp"

namespace kvhost::support {
namespace {

Finding encryption_warning(std::string found, std::string remedy) {
  return {"encryption", std::move(found), std::move(remedy), true, true};
}

Finding progress_of(const EncryptionSummary& summary) {
  const std::string state =
      summary.write_key == kPlaintextName ? "off" : "on, with the key " + summary.write_key;
  if (!summary.obstacle.empty()) {
    return {"encryption", state + "; the change to " + summary.preferred_key + " is held up",
            summary.obstacle};
  }
  std::vector<std::string> others = summary.needed_keys;
  std::erase(others, summary.preferred_key);
  if (others.empty()) return {"encryption", state, {}};
  return encryption_warning(state + "; some data still has " + list_of(others),
                            key_change_advice(summary));
}

}  // namespace

std::string key_change_advice(const EncryptionSummary& summary) {
  const auto is_old_in = [&](const char* place) {
    return std::ranges::any_of(summary.usage, [&](const KeyBytes& used) {
      return used.place == place && used.key != summary.write_key;
    });
  };
  if (is_old_in("tables")) {
    return "wait while the tables are rewritten; if that stops, run `kvctl scrub`";
  }
  if (!is_old_in("history")) return "wait a few seconds while the logs are renewed";
  return "wait until the older history has expired; to give it up sooner, set a short [history] "
         "retention";
}

std::vector<Finding> examine_encryption(const NodeStatus& status) {
  if (!status.encryption) return {};
  const EncryptionSummary& summary = *status.encryption;
  std::vector<Finding> findings = {progress_of(summary)};
  for (const KeptDirectory& kept : summary.kept_directories) {
    findings.push_back(encryption_warning(
        kept.path + " is not rewritten, and holds " +
            (kept.keys.empty() ? "files that may have plain text or any earlier key"
                               : "files with " + list_of(kept.keys)),
        "delete it when you no longer need it, and keep its keys until then"));
  }
  if (summary.write_key == kPlaintextName) return findings;
  for (const std::string& output : summary.plaintext_outputs) {
    findings.push_back(encryption_warning(output + " is not encrypted, and holds users' data",
                                          "put it on an encrypted file system, or turn it off"));
  }
  return findings;
}

}  // namespace kvhost::support
