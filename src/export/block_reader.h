#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "export/header_screen.h"
#include "export/stream_scanner.h"
#include "export/table/table_writer.h"
#include "runtime/runtime.h"

namespace lakestream {

/// Cuts a scan into blocks of rows, and parses a few blocks ahead on the runtime's blocking pool. Nothing is read ahead
/// of an oversized block. Blocks; not thread-safe; not for threads of the runtime.
class BlockReader {
 public:
  struct Block {
    RowBlock rows;
    std::vector<PartitionProgress> progress;  ///< after its last record
    std::int64_t trimmed = 0;                 ///< StreamScanner::trimmed at that point
    std::int64_t superseded = 0;              ///< likewise
    std::int64_t overtaken = 0;               ///< likewise
    std::set<std::string> key_schemas;        ///< the prefixes by which its keys name a schema of `key_writers`
  };

  /// `runtime`, `scanner` and `screen` outlive this. `should_stop` is called after each block and ends the scan early.
  /// `key_writers` may be null, unless the schema has any; then they are the same.
  BlockReader(Runtime& runtime, StreamScanner& scanner, HeaderScreen& screen, const TableSchema& schema,
              std::shared_ptr<schema::WriterSchemas> key_writers, std::function<bool()> should_stop);
  /// Waits for the blocks that are being parsed.
  ~BlockReader();
  BlockReader(const BlockReader&) = delete;
  BlockReader& operator=(const BlockReader&) = delete;

  /// False before the first block, which may be empty.
  bool done() const { return scan_ended_ && ahead_.empty(); }
  /// Both require !done(). Errors: those of RowBlockBuilder; precondition_failed if the screen met an unknown header.
  Result<bool> NextIsOversized();
  Result<Block> Next();
  /// The error that ended the scan, if any. The records before it are still returned.
  const Status& read_error() const { return read_error_; }

 private:
  struct Pending {
    Future<Result<RowBlock>> rows;
    bool oversized = false;
    std::vector<PartitionProgress> progress;
    std::int64_t trimmed = 0;
    std::int64_t superseded = 0;
    std::int64_t overtaken = 0;
    std::set<std::string> key_schemas;
  };

  Status ReadAhead();
  Status FillBlock();
  Status NoteKeySchema(const kafka::Record& record);

  Runtime& runtime_;
  StreamScanner& scanner_;
  HeaderScreen& screen_;
  const std::shared_ptr<schema::WriterSchemas> writers_;
  const std::shared_ptr<schema::WriterSchemas> key_writers_;
  RowBlockBuilder builder_;
  const std::function<bool()> should_stop_;
  std::deque<Pending> ahead_;
  std::set<std::string> key_schemas_;  // of the block in `builder_`
  std::string last_key_prefix_;        // likewise
  bool scan_ended_ = false;
  Status read_error_;
};

}  // namespace lakestream
