// kvbench: kvhost's engine and its peers, side by side, in interleaved rounds.
//   kvbench [--only ROW,…] [--rounds N] [--full] [--keys N] [--dir DIRECTORY] [--peers NAME,…]
//           [--list] [--synthetic] [--lz4] [--json FILE] [--svg FILE] [--markdown FILE]
//   kvbench --merge FILE,… [--json FILE] [--svg FILE] [--markdown FILE]
//   kvbench server --endpoint URL,… […]     a load on running servers, see server/
// The workers (kvbench_worker_*) stand beside this program. Every round runs ours and the peers'
// next to each other, the order turned from round to round; a ratio is that of one round, and what
// is shown is the median of the ratios with the interval of its bootstrap.
#include <algorithm>
#include <boost/json.hpp>
#include <boost/program_options.hpp>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <sstream>

#include "calibration.hpp"
#include "memory_group.hpp"
#include "plot.hpp"
#include "rounds.hpp"
#include "server/server_main.hpp"

namespace json = boost::json;
namespace po = boost::program_options;

namespace kvbench {
namespace {

constexpr int kUsageError = 64;

struct Arguments {
  std::string only, peers, merge, directory = ".";
  std::string json_file, svg_file, markdown_file;
  uint64_t keys = 0;
  int rounds = 5;
  bool help = false, list = false, full = false, lz4 = false, synthetic = false;
};

po::options_description describe(Arguments& to) {
  po::options_description known("kvbench");
  auto add = known.add_options();
  add("help", po::bool_switch(&to.help), "show this help");
  add("list", po::bool_switch(&to.list), "list the benchmarks (rows) without running them");
  add("only", po::value(&to.only), "run only these rows or workloads (comma-separated)");
  add("rounds", po::value(&to.rounds), "the number of interleaved rounds (default: 5)");
  add("full", po::bool_switch(&to.full),
      "use ten times the data; with --synthetic, 10 M keys and more value sizes and thread counts");
  add("synthetic", po::bool_switch(&to.synthetic),
      "run more workloads, on 16-byte keys and without compression");
  add("keys", po::value(&to.keys), "the number of keys in every row");
  add("dir", po::value(&to.directory), "create the databases under this directory (default: .)");
  add("peers", po::value(&to.peers),
      "the engines to compare with: rocksdb-newest, rocksdb-release (default: the first of these "
      "that is built), or all. RocksDB with BlobDB: rocksdb-blob. kvhost with other "
      "compaction policies: kvhost-tiered, kvhost-lazy-leveled, kvhost-time-window. kvhost with a "
      "retention: kvhost-history; with encryption: kvhost-encrypted. Any other NAME runs "
      "kvbench_worker_NAME from this program's directory");
  add("lz4", po::bool_switch(&to.lz4), "use LZ4 compression in every engine");
  add("json", po::value(&to.json_file), "write the results to this JSON file");
  add("svg", po::value(&to.svg_file), "plot ratios and throughput in this SVG file");
  add("markdown", po::value(&to.markdown_file), "write a Markdown table to this file");
  add("merge", po::value(&to.merge), "merge the JSON files of earlier runs instead of measuring");
  return known;
}

std::vector<std::string> split(const std::string& list) {
  std::vector<std::string> words;
  std::stringstream stream(list);
  for (std::string word; std::getline(stream, word, ',');) words.push_back(word);
  return words;
}

void write_file(const std::string& path, const std::string& text) {
  if (path.empty() || std::ofstream(path) << text << std::flush) return;
  throw std::runtime_error(
      path + ": cannot be written; check the directory, its permissions and the free space");
}

void write_files(const Arguments& given, const json::object& result) {
  write_file(given.json_file, json::serialize(result) + "\n");
  write_file(given.svg_file, plot_svg(result));
  write_file(given.markdown_file, markdown_table(result.at("rows").as_array()));
}

int merge(const Arguments& given) {
  const json::object result = merge_files(split(given.merge));
  print_head();
  for (const auto& row : result.at("rows").as_array()) print_row(row.as_object());
  for (const auto& row : result.at("left_out").as_object()) {
    std::cerr << "kvbench: an earlier run skipped " << row.key() << ": " << row.value() << "\n";
  }
  write_files(given, result);
  return 0;
}

// The files are whole after every row: a run of hours may be cut short.
int measure(const Arguments& given, const std::vector<Row>& rows) {
  const auto engines = find_engines(std::filesystem::canonical("/proc/self/exe").parent_path(),
                                    split(given.peers));
  Rounds rounds(given.directory, engines, given.rounds);
  const Machine machine = calibrate(rounds.directory().string());
  print_machine(machine);
  print_head();
  json::array results;
  json::object left_out;
  bool has_failed = false;
  for (const Row& row : rows) {
    try {
      const std::vector<Samples>& samples = rounds.measure(row);
      for (std::size_t peer = 1; peer < engines.size(); ++peer) {
        results.push_back(compare(row, engines[peer].name, samples[0], samples[peer], machine));
        print_row(results.back().as_object());
      }
    } catch (const std::runtime_error& why) {
      std::cerr << "kvbench: " << row.name << " was skipped: " << why.what() << "\n";
      left_out[row.name] = why.what();
      if (dynamic_cast<const NoMemoryLimit*>(&why) == nullptr) has_failed = true;
    }
    write_files(given, {{"machine", to_json(machine)}, {"rows", results}, {"left_out", left_out}});
  }
  return has_failed ? 1 : 0;
}

int main_of_kvbench(int argc, char** argv) {
  Arguments given;
  const po::options_description known = describe(given);
  po::variables_map values;
  po::store(po::parse_command_line(argc, argv, known), values);
  po::notify(values);
  if (given.help) {
    std::cout << known << "  kvbench server --help: benchmark running servers instead\n";
    return 0;
  }
  if (!given.merge.empty()) return merge(given);
  if (given.rounds < 1) throw std::invalid_argument("--rounds: expected at least 1");
  std::vector<Row> rows = choose_rows(given.full, given.synthetic, split(given.only));
  for (Row& row : rows) {
    if (given.keys != 0) row.keys = given.keys;
    row.lz4 = row.lz4 || given.lz4;
    if (given.list) std::cout << row.name << "\n";
  }
  return given.list ? 0 : measure(given, rows);
}

}  // namespace
}  // namespace kvbench

int main(int argc, char** argv) {
  if (argc > 1 && std::string(argv[1]) == "server") {
    return kvbench::main_of_server({argv + 2, argv + argc});
  }
  try {
    return kvbench::main_of_kvbench(argc, argv);
  } catch (const std::logic_error& misuse) {
    std::cerr << "kvbench: " << misuse.what() << "\n";
    return kvbench::kUsageError;
  } catch (const std::exception& failure) {
    std::cerr << "kvbench: " << failure.what() << "\n";
    return 1;
  }
}
