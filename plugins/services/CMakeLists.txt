kvhost_add_plugin(service-backup SOURCES backup/plugin.cpp backup/backup_folder.cpp
  LIBRARIES Threads::Threads kvhost_warnings)
kvhost_add_plugin(service-changelog
  SOURCES changelog/plugin.cpp changelog/change_files.cpp changelog/follower.cpp
  LIBRARIES Threads::Threads kvhost_warnings)
