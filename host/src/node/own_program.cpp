#include "node/own_program.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

namespace kvhost::host {
namespace {

// The first call decides. If an upgrade replaces the file, the new program runs, which matches the
// plugins beside it.
const std::string& own_program_path() {
  std::error_code ignored;
  static const std::string path = std::filesystem::read_symlink("/proc/self/exe", ignored);
  return path;
}

std::set<int> inheritable_descriptors() {
  std::set<int> found;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", ignored)) {
    const int descriptor = std::stoi(entry.path().filename());
    if (::fcntl(descriptor, F_GETFD) == 0) found.insert(descriptor);
  }
  return found;
}

Status cannot_execute(int error) {
  return {StatusCode::IO_ERROR, "cannot execute \"" + own_program_path() +
                                    "\" again: " + std::generic_category().message(error) +
                                    "; restart the node from an installed program"};
}

}  // namespace

OwnProgram::OwnProgram() : inherited_(inheritable_descriptors()) {
  own_program_path();
  // Unlike argv, this includes the arguments of a dynamic loader that was run explicitly.
  std::ifstream line("/proc/self/cmdline");
  for (std::string word; std::getline(line, word, '\0');) arguments_.push_back(word);
}

Status OwnProgram::check() {
  return ::access(own_program_path().c_str(), X_OK) == 0 ? Status() : cannot_execute(errno);
}

Status OwnProgram::execute() {
  // A socket that a plugin has leaked would keep its port.
  for (const int descriptor : inheritable_descriptors()) {
    if (!inherited_.contains(descriptor)) ::fcntl(descriptor, F_SETFD, FD_CLOEXEC);
  }
  std::vector<char*> words;
  words.reserve(arguments_.size() + 1);
  for (std::string& word : arguments_) words.push_back(word.data());
  words.push_back(nullptr);
  ::execv(own_program_path().c_str(), words.data());
  return cannot_execute(errno);
}

}  // namespace kvhost::host
