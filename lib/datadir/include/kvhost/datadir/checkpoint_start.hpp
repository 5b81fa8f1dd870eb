// Keeps a node that starts on a checkpoint from reusing the versions of the writes after it.
//
// Threads:   the control thread.
// Errors:    those of the file system and of Engine::advance_sequence(). The next start tries
// again.
#pragma once

#include <string>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/logger.hpp"

namespace kvhost::host {

// Whether the directory holds a database on which no node has run. Call it before the engine opens.
bool is_unused_copy(engine::FileSystem& files, const std::string& data_dir);

// Makes the versions jump as after a restore, if the data is marked as a checkpoint. The
// checkpoints of earlier releases, and backups, have no mark. They are unused copies that have not
// just jumped.
Status leave_checkpoint(engine::FileSystem& files, const std::string& data_dir,
                        bool was_unused_copy, engine::Engine& engine, engine::Logger& log);

}  // namespace kvhost::host
