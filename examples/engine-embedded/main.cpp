// Uses the storage engine as a library, without a node.
//   inventory DIRECTORY
#include <iostream>
#include <kvhost/engine/engine.hpp>

namespace {

namespace engine = kvhost::engine;

constexpr uint32_t kSpace = 0;

kvhost::Status run(const std::string& directory) {
  engine::Options options;
  options.memory = 256 << 20;
  KVHOST_TRY_ASSIGN(const auto database, engine::Engine::open(directory, options, {}));

  engine::WriteBatch delivery;
  delivery.put(kSpace, "stock/apples", "10");
  delivery.put(kSpace, "stock/pears", "4");
  delivery.put(kSpace, "offer/pears", "half price", engine::Expiry::after_ms(60'000));
  KVHOST_TRY(database->write({}, delivery).status());

  // This batch is applied only if nobody has changed the key since the read.
  KVHOST_TRY_ASSIGN(const auto apples, database->get({}, kSpace, "stock/apples"));
  engine::WriteBatch correction;
  correction.require_version(kSpace, "stock/apples", apples.version);
  correction.increment(kSpace, "stock/apples", 2);
  KVHOST_TRY_ASSIGN(const auto corrected, database->write({}, correction));
  KVHOST_TRY(corrected.outcome);

  {
    // An iterator must be destroyed before the engine closes.
    KVHOST_TRY_ASSIGN(const auto rows, database->iterator({}, {kSpace, "stock/", "stock0"}));
    for (rows->seek_to_first(); rows->valid(); rows->next()) {
      std::cout << rows->key() << " = " << rows->value() << '\n';
    }
    KVHOST_TRY(rows->status());
  }
  return database->close();
}

}  // namespace

int main(int argc, char** argv) {
  const kvhost::Status status = run(argc > 1 ? argv[1] : "inventory-data");
  if (!status.is_ok()) std::cerr << status.to_string() << '\n';
  return status.is_ok() ? 0 : 1;
}
