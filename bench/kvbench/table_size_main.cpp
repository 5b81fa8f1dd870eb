// Loads real records into one engine, and prints the size of its tables.
//
// usage: apt-cache dumpavail | kvbench_size_ENGINE DIRECTORY packages|fields
//
// With `packages`, each paragraph of Debian's package index is a value under the package's name.
// With `fields`, each of its lines is a value under PACKAGE/FIELD.
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include "database.hpp"

namespace kvbench {

void give_up(const std::string& what) {
  std::cerr << engine_name() << ": " << what << '\n';
  std::_Exit(1);
}

namespace {

std::map<std::string, std::string> read_records(std::istream& in, bool by_field) {
  std::map<std::string, std::string> records;
  std::string package;
  for (std::string line; std::getline(in, line);) {
    const std::size_t colon = line.find(": ");
    if (line.empty() || line[0] == ' ' || colon == std::string::npos) continue;
    if (line.starts_with("Package: ")) package = line.substr(colon + 2);
    if (by_field) {
      records[package + "/" + line.substr(0, colon)] = line.substr(colon + 2);
    } else {
      (records[package] += line) += '\n';
    }
  }
  return records;
}

}  // namespace
}  // namespace kvbench

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments.size() != 2 || (arguments[1] != "packages" && arguments[1] != "fields")) {
    kvbench::give_up("expected the arguments DIRECTORY packages|fields");
  }
  const auto records = kvbench::read_records(std::cin, arguments[1] == "fields");
  if (records.empty()) kvbench::give_up("the standard input has no records");
  kvbench::Settings settings;
  settings.directory = arguments[0];
  settings.compress = true;
  const auto database = kvbench::open_database(settings);
  uint64_t bytes = 0;
  for (const auto& [key, value] : records) {
    database->put(key, value);
    bytes += key.size() + value.size();
  }
  database->settle();
  std::cout << kvbench::engine_name() << ": " << records.size() << " " << arguments[1] << " of "
            << bytes << " bytes take " << database->table_bytes() << " bytes\n";
  return 0;
}
