// Runs the engines on a row next to each other, the order turned from round to round. Every run
// begins on an empty directory or on a copy of a loaded one: even reads may make an engine merge.
//
// Threads:   one.
// Lifetime:  makes a directory of its own for the databases, and removes it.
// Errors:    std::runtime_error when a worker fails; NoMemoryLimit.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "engines.hpp"
#include "profile.hpp"
#include "report.hpp"

namespace kvbench {

class Rounds {
 public:
  Rounds(const std::filesystem::path& parent, std::vector<Engine> engines, int count);
  ~Rounds();
  Rounds(const Rounds&) = delete;
  Rounds& operator=(const Rounds&) = delete;

  const std::filesystem::path& directory() const { return directory_; }
  // By engine, as many samples of each. A row that only looks at the runs of the one before in
  // another way gets the same samples.
  const std::vector<Samples>& measure(const Row& row);

 private:
  std::filesystem::path place_of_loaded(const Row& row, const Engine& engine) const;
  std::filesystem::path loaded(const Row& row, const Engine& engine) const;
  boost::json::object run_once(const Row& row, const Engine& engine, int round) const;

  const std::filesystem::path directory_;
  const std::vector<Engine> engines_;
  const int count_;
  std::vector<std::string> last_command_;
  std::vector<Samples> last_samples_;
};

}  // namespace kvbench
