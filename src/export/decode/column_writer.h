#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "export/decode/cell_conversion.h"
#include "export/decode/column_values.h"
#include "schema/json_writer.h"
#include "schema/value_visitor.h"

namespace lakestream {

/// Appends records of one type to columns, as a decoder reports them. Not thread-safe.
class ColumnWriter final : public schema::ValueVisitor {
 public:
  /// All three outlive this. `values` are those of the table's columns.
  ColumnWriter(const schema::Type& type, const TableSchema& table, std::vector<ColumnValues>& values,
               bool of_key = false);

  void StartRow(std::size_t record_bytes);
  /// True if the row has too many cells, and is incomplete.
  bool overflowed() const { return cells_left_ < 0; }
  /// Completes the row with nulls. Returns why it does not hold exactly what was reported; empty if it does.
  std::string FinishRow();

  void Null() override;
  void Integer(const schema::Type& type, std::int64_t value) override;
  void Decimal(const schema::Type& type, __int128 value) override;
  void WideDecimal(const schema::Type& type, std::string_view bytes) override;
  void Real(const schema::Type& type, double value) override;
  void Time(const schema::Type& type, std::int64_t seconds, std::int64_t nanos) override;
  void Text(std::string_view text) override;
  void Binary(std::string_view bytes) override;
  void Begin(const schema::Type& type) override;
  void Member(std::size_t index) override;
  void End() override;
  void Problem(std::string_view problem) override;

 private:
  /// Where the values at one place in the type go.
  struct Slot {
    ColumnValues* values = nullptr;  // null if there is no column
    std::vector<Slot> children;      // for each member, or for the element
    std::int64_t leaves = 1;
    __int128 limit = 0;                        // above the magnitude of a decimal
    ColumnType natural = ColumnType::kString;  // of the values, which need not be the column's
    bool spreads = false;                      // its members have the table's own columns
    ColumnValues* element = nullptr;           // of a list, if `values` is only a part of that
    bool converts = false;                     // they must pass through AppendCell
  };
  struct Frame {
    Slot* slot = nullptr;
    const schema::Type* type = nullptr;
    std::size_t member = 0;  // one more than the index
  };
  /// A record that is one decimal, while its fields are read.
  struct DecimalParts {
    const schema::Type* type = nullptr;
    bool at_scale = false;
    std::int64_t scale = 0;
    std::string unscaled = {};
  };

  void Bind(const schema::Type& type, ColumnValues& values, Slot& slot);
  void BindMembers(const schema::Type& type, const std::vector<TableColumn>& columns, std::vector<ColumnValues>& values,
                   Slot& slot);
  bool StartValue();
  ColumnValues* Target();
  void AppendWord(std::int64_t word);
  void Convert(const Cell& cell);
  void ConvertText(std::string_view text);
  void AppendBytes(std::string_view bytes);
  void FinishDecimal();
  void FinishMap(ColumnValues& map);
  void Misfit();
  void Charge(std::int64_t cells);

  const TableSchema& table_;
  std::vector<ColumnValues>& values_;
  Slot root_;
  Slot nowhere_;
  Slot* current_ = nullptr;  // of the next value
  std::vector<Frame> frames_;
  std::optional<DecimalParts> decimal_;
  schema::JsonWriter json_;  // takes over inside a value that has a string column, or none
  std::string discarded_;
  std::vector<std::string_view> keys_;  // of the map that is being finished
  std::size_t row_ = 0;
  std::int64_t cells_left_ = 0;
  std::string error_;
};

}  // namespace lakestream
