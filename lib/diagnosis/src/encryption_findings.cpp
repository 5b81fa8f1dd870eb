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
                            "wait, and follow the change with `kvctl encryption status`");
}

}  // namespace

std::vector<Finding> examine_encryption(const NodeStatus& status) {
  if (!status.encryption) return {};
  const EncryptionSummary& summary = *status.encryption;
  std::vector<Finding> findings = {progress_of(summary)};
  for (const KeptDirectory& kept : summary.kept_directories) {
    findings.push_back(encryption_warning(
        kept.path + " is not rewritten, and holds " +
            (kept.keys.empty() ? "older files" : "files with " + list_of(kept.keys)),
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
