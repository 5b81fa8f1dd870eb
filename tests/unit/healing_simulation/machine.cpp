#include "unit/healing_simulation/machine.hpp"

#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "unit/healing_simulation/process.hpp"

namespace kvhost::simulation {
namespace {

void read_tree(engine::FileSystem& files, const std::string& path, Snapshot& snapshot) {
  const auto names = files.list(path);
  if (!names) snapshot.files[path] = host::read_small_file(files, path).value_or("");
  for (std::string name : names.value_or(std::vector<std::string>())) {
    read_tree(files, name.insert(0, path + "/"), snapshot);
  }
}

}  // namespace

Machine::Machine(std::string node_id, std::string listen)
    : id(std::move(node_id)), address(std::move(listen)) {
  wipe();
}

Machine::~Machine() { process.reset(); }

Snapshot Machine::snapshot() {
  Snapshot taken{disk, {}};
  read_tree(*files, kDataDir, taken);
  return taken;
}

void Machine::restore(const Snapshot& snapshot) {
  KVHOST_ASSERT(process == nullptr, "the disk of a running process is replaced");
  disk = snapshot.disk;
  files = std::make_unique<engine::testing::CrashFileSystem>();
  bool is_restored = files->create_directories(kDataDir) && files->sync_directory("/");
  for (const auto& [path, bytes] : snapshot.files) {
    std::string folder = path.substr(0, path.rfind('/'));
    is_restored = is_restored && files->create_directories(folder) &&
                  host::replace_file(*files, folder, path.substr(folder.size() + 1), bytes);
    while (folder != kDataDir) {
      folder.resize(folder.rfind('/'));
      is_restored = is_restored && files->sync_directory(folder);
    }
  }
  KVHOST_ASSERT(is_restored, "a snapshot cannot be restored");
  set_free_space(capacity);
}

bool Machine::has(const std::string& file) {
  return files->exists(std::string(kDataDir) + "/" + file).value_or(false);
}

void Machine::set_free_space(uint64_t bytes) { files->set_capacity(capacity = bytes); }

}  // namespace kvhost::simulation
