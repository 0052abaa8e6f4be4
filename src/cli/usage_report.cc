#include "cli/usage_report.h"

#include <fmt/format.h>

#include <optional>
#include <string_view>
#include <utility>

#include "cli/append_report.h"
#include "cli/counted.h"
#include "cli/tree_text.h"
#include "codec/utf8.h"

namespace lakestream {
namespace {

JsonValue IntOrNull(const std::optional<std::int64_t>& value) {
  return value ? JsonValue::Int(*value) : JsonValue::Null();
}

JsonValue UsageShareJson(const Usage::Share& share) {
  JsonValue json = JsonValue::Object();
  json.Add("objects", JsonValue::Int(share.objects))
      .Add("bytes", JsonValue::Int(share.bytes))
      .Add("first_due_ms", IntOrNull(share.first_due_ms))
      .Add("last_due_ms", IntOrNull(share.last_due_ms));
  return json;
}

std::string DueText(const Usage::Share& share) {
  if (!share.first_due_ms) return "-";
  const std::string first = "due " + UtcText(*share.first_due_ms);
  return share.first_due_ms == share.last_due_ms ? first : first + " to " + UtcText(*share.last_due_ms);
}

bool StopsAppends(const Volume& volume, const Backlog& backlog) {
  const Room room = RoomBeyond(volume, ReserveOf(volume, backlog));
  return room.bytes <= 0 || room.inodes <= 0;
}

std::string VolumeText(const Volume& volume, const Backlog& backlog) {
  const Room reserve = ReserveOf(volume, backlog);
  std::string text = fmt::format("  {} volume: {} of {} free, {} reserved", volume.name(),
                                 ShortBytes(volume.free_bytes), ShortBytes(volume.bytes), ShortBytes(reserve.bytes));
  if (volume.inodes > 0) text += fmt::format("; {} inodes free, {} reserved", volume.free_inodes, reserve.inodes);
  return text + (StopsAppends(volume, backlog) ? "; appends are refused\n" : "\n");
}

}  // namespace

JsonValue PinsJson(const std::vector<BackupPin>& pins) {
  JsonValue list = JsonValue::Array();
  for (const BackupPin& pin : pins) {
    JsonValue json = JsonValue::Object();
    json.Add("name", JsonValue::String(pin.name))
        .Add("folder", JsonValue::String(pin.folder))
        .Add("made_ms", JsonValue::Int(pin.made_ms))
        .Add("until_ms", JsonValue::Int(pin.until_ms))
        .Add("running", JsonValue::Bool(pin.running()))
        .Add("objects", JsonValue::Int(pin.objects))
        .Add("bytes", IntOrNull(pin.bytes));
    list.Append(std::move(json));
  }
  return list;
}

std::string PinText(const BackupPin& pin) {
  const std::string size = pin.bytes ? ShortBytes(*pin.bytes) : "size unknown";
  const std::string what = pin.running() ? "all objects while the backup runs"
                                         : fmt::format("{} ({})", Counted(pin.objects, "object"), size);
  return fmt::format("{}  until {}  {}  {}", pin.name, UtcText(pin.until_ms), what, Printable(pin.folder));
}

JsonValue UsageReport::Json() const {
  JsonValue holds = JsonValue::Array();
  for (const CollectionHold& hold : usage.holds) holds.Append(JsonValue::String(hold.name));
  JsonValue disks = JsonValue::Array();
  for (const Volume& volume : volumes) {
    const Room reserve = ReserveOf(volume, backlog);
    JsonValue disk = JsonValue::Object();
    disk.Add("store", JsonValue::String(volume.name()))
        .Add("bytes", JsonValue::Int(volume.bytes))
        .Add("free_bytes", JsonValue::Int(volume.free_bytes))
        .Add("reserved_bytes", JsonValue::Int(reserve.bytes))
        .Add("free_inodes", volume.inodes > 0 ? JsonValue::Int(volume.free_inodes) : JsonValue::Null())
        .Add("reserved_inodes", JsonValue::Int(reserve.inodes))
        .Add("full", JsonValue::Bool(StopsAppends(volume, backlog)));
    disks.Append(std::move(disk));
  }
  // Programs add up the shares that they know, so this one is reported as a part of another.
  Usage::Share awaiting = usage.awaiting_compaction;
  awaiting.objects += usage.awaiting_key_compaction.objects;
  awaiting.bytes += usage.awaiting_key_compaction.bytes;
  JsonValue awaiting_json = UsageShareJson(awaiting);
  awaiting_json.Add("by_key", UsageShareJson(usage.awaiting_key_compaction));
  JsonValue json = JsonValue::Object();
  json.Add("compacted", UsageShareJson(usage.compacted))
      .Add("awaiting_compaction", std::move(awaiting_json))
      .Add("awaiting_deletion", UsageShareJson(usage.awaiting_deletion))
      .Add("pinned", UsageShareJson(usage.pinned))
      .Add("foreign", UsageShareJson(usage.foreign))
      .Add("metadata_bytes", JsonValue::Int(metadata_bytes))
      .Add("grace_ms", JsonValue::Int(ToMillis(grace)))
      .Add("last_collection_ms", IntOrNull(usage.last_collection_ms))
      .Add("pins", PinsJson(usage.pins))
      .Add("holds", std::move(holds))
      .Add("volumes", std::move(disks));
  return json;
}

std::string UsageReport::Text() const {
  std::string text = "space:\n";
  const auto row = [&text](std::string_view what, const Usage::Share& share, const std::string& outlook) {
    text += fmt::format("  {:<20}{:>11}  {:>15}  {}\n", what, ShortBytes(share.bytes), Counted(share.objects, "object"),
                        outlook);
  };
  row("compacted data", usage.compacted, "kept until it expires, is superseded or its stream is deleted");
  row("awaiting compaction", usage.awaiting_compaction, "deleted up to two grace periods after compaction");
  if (usage.awaiting_key_compaction.objects > 0) {
    row("to compact by key", usage.awaiting_key_compaction,
        "has superseded values; deleted a grace period after its pass");
  }
  row("awaiting deletion", usage.awaiting_deletion, DueText(usage.awaiting_deletion));
  row("pinned by backups", usage.pinned, DueText(usage.pinned));
  if (usage.foreign.objects > 0) row("foreign", usage.foreign, "never deleted");
  if (metadata_bytes > 0) text += fmt::format("  {:<20}{:>11}\n", "metadata", ShortBytes(metadata_bytes));
  text += fmt::format("  grace period: {}; last garbage collection: {}\n", FormatDuration(grace),
                      usage.last_collection_ms ? UtcText(*usage.last_collection_ms) : "never");
  text += "  space is freed only by \"lakestream serve\" and \"run\", or by \"retain\", \"compact\" and \"gc\"\n";
  for (const BackupPin& pin : usage.pins) text += "  pin " + PinText(pin) + "\n";
  for (const CollectionHold& hold : usage.holds) {
    text += fmt::format(
        "  nothing is deleted until \"lakestream hold release {}\", which deletes what only that hold keeps\n",
        hold.name);
  }
  for (const Volume& volume : volumes) text += VolumeText(volume, backlog);
  return text;
}

}  // namespace lakestream
