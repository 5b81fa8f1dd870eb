#include "file/anchored_path.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <climits>

#include "file/posix_file.hpp"

namespace kvhost::engine {

std::string anchored_path(FileSystem* files, std::string path) {
  if (path.empty() || path.starts_with('/')) return path;
  if (files == nullptr) files = &posix_file_system();
  const std::string below = "/" + path.substr(path.starts_with("./") ? 2 : 0);
  const auto is_reachable = [files](const std::string& directory) {
    return files->exists(directory + "/.").value_or(false);
  };
  std::array<char, PATH_MAX> buffer{};
  if (::getcwd(buffer.data(), buffer.size()) != nullptr) {
    const std::string name = buffer.data();
    if (is_reachable(name)) return name == "/" ? below : name + below;
  }
  // A process that has changed its user may be unable to search the directory's ancestors. A
  // descriptor, which is never closed, then stands for the directory.
  Descriptor directory = Descriptor::open(".", O_PATH);
  const std::string link = "/proc/self/fd/" + std::to_string(directory.get());
  if (!is_reachable(link)) return path;
  directory.release();
  return link + below;
}

}  // namespace kvhost::engine
