// Turns the fields of a row in a file into an entry, and passes it to the Importer.
//
// Threads:   one.
// Lifetime:  borrows the layout and the importer.
// Errors:    an invalid row goes to Importer::reject.
#pragma once

#include <chrono>
#include <optional>
#include <span>
#include <string>

#include "transfer/importer.hpp"
#include "transfer/row_layout.hpp"

namespace kvhost::kvctl {

class RowBuilder {
 public:
  // `suggests_point` is true for the formats that programs write with a decimal point: JSON, and
  // CSV with commas.
  RowBuilder(const RowLayout& layout, Importer& importer, bool suggests_point)
      : layout_(layout), importer_(importer), suggests_point_(suggests_point) {}

  // Requires fields that RowLayout::check_names accepts.
  void add(std::span<const Field> fields, const std::string& place);

 private:
  using Ttl = std::optional<std::chrono::milliseconds>;

  Result<ImportRow> row_of(std::span<const Field> fields);
  Result<Ttl> ttl_of(const Field& field);
  Result<Ttl> ttl_until(const Field& field);
  Result<std::string> with_plain_number(const Field& field);
  void warn_once(const std::string& topic, const std::string& text);

  const RowLayout& layout_;
  Importer& importer_;
  const bool suggests_point_;
  std::string place_;
};

}  // namespace kvhost::kvctl
