#include "compaction/key_rewriter.hpp"

#include <utility>

namespace kvhost::engine {
namespace {

// A running merge may be in the way of the first ones.
constexpr std::size_t kMostAlternatives = 8;

// The policy may have chosen another codec than the default for this table.
kvhost::Codec codec_to_keep(Codec stored) {
  if (stored == Codec::kNone) return kvhost::Codec::kNone;
  return stored == Codec::kZstd ? kvhost::Codec::kZstd : kvhost::Codec::kLz4;
}

}  // namespace

std::vector<Job> key_rewrites(const Version& version, KeyId write_key,
                              const std::function<bool(const FileMetadata&)>& is_available) {
  std::vector<Job> jobs;
  for (std::size_t i = version.runs().size(); i-- > 0;) {
    const SortedRun& run = *version.runs()[i];
    for (const TableFilePtr& file : run.files()) {
      if (file->metadata().key == write_key || !is_available(file->metadata())) continue;
      Job job;
      job.inputs = {file->number()};
      job.target_level = run.level();
      job.target_run = run.id();
      job.codec = codec_to_keep(file->metadata().codec);
      job.reason = "changing the encryption key";
      jobs.push_back(std::move(job));
      if (jobs.size() == kMostAlternatives) return jobs;
    }
  }
  return jobs;
}

}  // namespace kvhost::engine
