// Stores and prints the durable cursors of the raw stream "jobs", which the command cannot do.
//
// usage: cursor_tool store|print|finish DEPLOYMENT

#include <lakestream/lakestream.h>

#include <iostream>
#include <string>

#include "base/try.h"

namespace lakestream {
namespace {

Status Store(const Log& log) {
  LS_ASSIGN(const LogCursor gaps, log.OpenCursor("gaps").Get());
  LS_TRY(gaps.MarkDelete(Offset(3), {{"attempt", 7}, {"negative", -1}}).Get());
  for (const int offset : {5, 6, 9, 14}) LS_TRY(gaps.IndividualDelete(Offset(offset)).Get());
  LS_TRY(log.OpenCursor("caught up ü", Offset(17)).Get().status());
  return log.OpenCursor("new").Get().status();
}

/// Prints each cursor and the offsets that it delivers. With `finish`, also acknowledges them.
Status Print(const Log& log, bool finish) {
  LS_ASSIGN(const std::vector<LogCursor> cursors, log.LoadAllCursors().Get());
  for (const LogCursor& cursor : cursors) {
    std::cout << cursor.name() << ": mark=" << cursor.mark_delete_offset().value();
    for (const auto& [name, value] : cursor.properties()) std::cout << " " << name << "=" << value;
    LS_ASSIGN(const std::vector<LogEntry> entries, cursor.ReadEntries(1000).Get());
    for (const LogEntry& entry : entries) {
      std::cout << " " << entry.header.offset.value();
      if (finish) LS_TRY(cursor.IndividualDelete(entry.header.offset, entry.header.number_of_records).Get());
    }
    std::cout << "\n";
  }
  return OkStatus();
}

Status Run(const std::string& action, const std::string& deployment) {
  LS_ASSIGN(const StreamCatalog catalog, StreamCatalog::Open(deployment));
  LS_ASSIGN(const Log log, catalog.OpenLog("jobs").Get());
  LS_TRY(action == "store" ? Store(log) : Print(log, action == "finish"));
  return catalog.Close();
}

}  // namespace
}  // namespace lakestream

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const lakestream::Status status = lakestream::Run(argv[1], argv[2]);
  if (!status.ok()) std::cerr << status.ToString() << "\n";
  return status.ok() ? 0 : 1;
}
