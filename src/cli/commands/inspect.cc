#include "cli/commands/inspect.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/try.h"
#include "cli/byte_source.h"
#include "cli/command.h"
#include "cli/description_output.h"
#include "cli/exit_code.h"
#include "cli/tree_text.h"
#include "codec/base64.h"
#include "codec/crc32c.h"
#include "codec/utf8.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/key_bounds.h"
#include "format/legacy_format.h"
#include "format/metadata_record.h"
#include "format/pack.h"
#include "format/wal_object.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

constexpr std::uint64_t kPieceBytes = std::uint64_t{8} << 20;
constexpr std::uint64_t kMaxValueBytes = std::uint64_t{16} << 20;
constexpr int kRecordsPerPage = 1000;

int Failed(const Status& status) {
  PrintError(status);
  return ExitCodeFor(status.code());
}

Result<ByteSource> OpenWal(Environment& environment, const std::string& source) {
  if (MeansFile(environment, source)) return OpenFileSource(source);
  Result<Deployment*> deployment = environment.OpenToRead();
  if (!deployment.ok()) {
    const bool absent = deployment.status().code() == StatusCode::kNotFound;
    if (environment.deployment_named() || !absent) return deployment.status();
    return NotFound("no such file; to look up an object key, pass --deployment")
        .With("source", source);
  }
  Result<ByteSource> object = OpenObjectSource(**deployment, source);
  if (object.status().code() == StatusCode::kNotFound) {
    return NotFound("no such object").With("key", source);
  }
  return object;
}

std::string Hex32(std::uint32_t value) { return fmt::format("{:08x}", value); }

Result<Description> DescribePack(const ByteSource& source) {
  if (source.size > kMaxPackBytes) return Corrupt("the file is too large to be a pack").With("bytes", source.size);
  LS_ASSIGN(const Buffer bytes, source.fetch(0, source.size));
  const PackContents pack = DecodePack(source.name, bytes);
  Description description;
  description.damage = pack.damage;
  JsonValue members = JsonValue::Array();
  for (const PackContents::Member& member : pack.members) {
    Description object = DescribeWalObject(member.bytes.span(), member.bytes.size(), member.location);
    if (description.damage.ok()) description.damage = object.damage;
    members.Append(std::move(object.fields.AddBytes("location", member.location)));
  }
  description.fields.Add("object_size", JsonValue::Int(static_cast<std::int64_t>(source.size)));
  description.fields.Add("members", std::move(members));
  return description;
}

Result<Description> DescribeWal(const ByteSource& source) {
  if (source.name.ends_with(kPackSuffix)) return DescribePack(source);
  LS_ASSIGN(Buffer prefix, source.fetch(0, 8));
  const bool legacy = LooksLikeLegacyWalObject(prefix.span());
  const Result<std::uint64_t> header_size = WalHeaderSize(prefix.span(), source.size, source.name, legacy ? 2 : 3);
  if (header_size.ok()) {
    LS_ASSIGN(prefix, source.fetch(0, *header_size));
  }
  Description description = legacy ? DescribeLegacyWalObject(prefix.span(), source.size, source.name)
                                   : DescribeWalObject(prefix.span(), source.size, source.name);
  std::uint32_t crc = 0;
  for (std::uint64_t at = 0; at < source.size; at += kPieceBytes) {
    LS_ASSIGN(const Buffer piece, source.fetch(at, kPieceBytes));
    crc = Crc32c(piece.span(), crc);
  }
  description.fields.Add("crc32c", JsonValue::String(Hex32(crc)));
  if (source.stored_crc32c) {
    description.fields.Add("stored_crc32c", JsonValue::String(Hex32(*source.stored_crc32c)));
    if (description.damage.ok() && crc != *source.stored_crc32c) {
      description.damage = Corrupt("the object does not match its checksum").With("object", source.name);
    }
  }
  return description;
}

/// Every record whose key lies in the range, in the store's order.
Status VisitKeys(MetadataStore& meta, std::string from, std::string to,
                 const std::function<void(const MetadataRecord&)>& on_record) {
  KeyRange range;
  range.from = std::move(from);
  range.to = std::move(to);
  std::optional<std::string> cursor = "";
  while (cursor) {
    LS_ASSIGN(ScanPage page, Wait(meta.Scan(OpContext(), range, *cursor, kRecordsPerPage)));
    for (const MetadataRecord& record : page.records) on_record(record);
    cursor = std::move(page.next);
  }
  return OkStatus();
}

/// The record of a key, in whichever partition it is.
Result<MetadataRecord> FindRecord(MetadataStore& meta, const std::string& key) {
  std::vector<MetadataRecord> found;
  LS_TRY(VisitKeys(meta, key, key + std::string(1, '\0'),
                   [&found](const MetadataRecord& record) { found.push_back(record); }));
  for (MetadataRecord& record : found) {
    if (record.key == key) return std::move(record);
  }
  return NotFound("no record has this key; list keys with \"lakestream inspect meta --keys PREFIX\"")
      .With("key", key);
}

JsonValue RecordHead(const MetadataRecord& record) {
  const KnownKey known = ClassifyKey(record.key);
  JsonValue head = JsonValue::Object();
  head.AddBytes("key", record.key).Add("kind", JsonValue::String(RecordKindName(known.kind)));
  const bool placed = known.kind != RecordKind::kUnknown && known.kind != RecordKind::kGateway;
  if (placed) head.AddBytes("partition", known.partition);
  head.Add("version", JsonValue::Int(record.version)).Add("created_ms", JsonValue::Int(record.created_ms));
  if (record.ephemeral) {
    head.Add("session", JsonValue::String(record.session));
    if (record.process != 0) head.Add("process", JsonValue::Int(record.process));
  }
  head.Add("value_size", JsonValue::Int(static_cast<std::int64_t>(record.value.size())));
  return head;
}

Description DescribeWhole(const MetadataRecord& record) {
  Description value = DescribeRecord(record.key, record.value.span());
  Description whole;
  whole.fields = RecordHead(record);
  whole.damage = value.damage;
  if (const Result<IndexKey> key = IndexKey::Decode(record.key); key.ok()) {
    const JsonValue* const records = value.fields.Find("message_count");
    whole.fields.Add("log_id", JsonValue::Int(key->log.value()));
    if (records != nullptr) whole.fields.Add("start_offset", JsonValue::Int(key->end.value() - records->integer));
    whole.fields.Add("end_offset", JsonValue::Int(key->end.value()))
        .Add("cumulative_size", JsonValue::Int(key->cumulative_size));
  }
  const bool withheld = ClassifyKey(record.key).kind == RecordKind::kGateway && value.fields.members.empty();
  whole.fields.Add("value", withheld ? JsonValue::String("(withheld)") : std::move(value.fields));
  return whole;
}

Result<std::string> DecodeHex(std::string_view text) {
  std::string bytes;
  int high = -1;
  for (const char c : text) {
    if (c == ' ' || c == '\n') continue;
    const std::string_view digits = "0123456789abcdef";
    const std::size_t digit = digits.find(c >= 'A' && c <= 'F' ? static_cast<char>(c - 'A' + 'a') : c);
    if (digit == std::string_view::npos) return InvalidArgument("--hex must contain only hexadecimal digits").With("got", text);
    if (high < 0) {
      high = static_cast<int>(digit);
    } else {
      bytes += static_cast<char>(high << 4 | static_cast<int>(digit));
      high = -1;
    }
  }
  if (high >= 0) return InvalidArgument("--hex must have an even number of digits");
  return bytes;
}

Result<std::string> IndexValueBytes(const InspectIndexOptions& options) {
  if (options.hex) return DecodeHex(*options.hex);
  if (options.base64) {
    Result<std::string> bytes = Base64Decode(*options.base64);
    if (!bytes.ok()) return InvalidArgument("--base64 must be padded Base64").With("got", *options.base64);
    return bytes;
  }
  LS_ASSIGN(const ByteSource file, OpenFileSource(options.source));
  if (file.size > kMaxValueBytes) {
    return InvalidArgument("file is too large to be an index record")
        .With("file", options.source)
        .With("bytes", file.size);
  }
  LS_ASSIGN(const Buffer bytes, file.fetch(0, file.size));
  return std::string(bytes.text());
}

Result<Description> DescribeIndex(Environment& environment, const InspectIndexOptions& options) {
  if (options.hex || options.base64 || MeansFile(environment, options.source)) {
    LS_ASSIGN(const std::string bytes, IndexValueBytes(options));
    const std::string name = options.source.empty() ? "value" : options.source;
    if (LooksLikeLegacyIndexValue(AsBytes(bytes))) return DescribeLegacyIndexValue(AsBytes(bytes), name);
    return DescribeEntryIndex(AsBytes(bytes), name);
  }
  if (ClassifyKey(options.source).kind != RecordKind::kIndexRecord) {
    return NotFound("no such file, and not an index key (three 20-digit numbers joined by \"-\")")
        .With("source", options.source);
  }
  LS_ASSIGN(Deployment * deployment, environment.OpenUnchecked());
  LS_ASSIGN(const MetadataRecord record, FindRecord(deployment->metadata(), options.source));
  return DescribeWhole(record);
}

Status ListRecords(Environment& environment, MetadataStore& meta, const InspectMetaOptions& options) {
  Output& out = environment.out();
  std::int64_t count = 0;
  const auto print = [&](const MetadataRecord& record) {
    if (!record.key.starts_with(options.key) || out.closed()) return;
    if (options.json) {
      out.Write(DumpJson(RecordHead(record)) + "\n");
    } else {
      constexpr const char* kRow = "{:<17} {:>10} {:>6}  {:<24}  {}\n";
      if (count == 0) out.Write(fmt::format(kRow, "KIND", "VERSION", "BYTES", "CREATED", "KEY"));
      const KnownKey known = ClassifyKey(record.key);
      out.Write(fmt::format(kRow, RecordKindName(known.kind), record.version, record.value.size(),
                            UtcText(record.created_ms), Printable(record.key)));
    }
    ++count;
  };
  if (options.key.empty()) {
    // Depending on the store's key order, each range may hold keys of the other.
    for (const bool rooted : {false, true}) {
      const auto print_once = [&](const MetadataRecord& record) {
        if (record.key.starts_with('/') == rooted) print(record);
      };
      LS_TRY(VisitKeys(meta, std::string(1, rooted ? '/' : '\0'), EndOfSubtree(rooted ? "/" : ""), print_once));
    }
  } else {
    LS_TRY(VisitKeys(meta, options.key, EndOfSubtree(options.key), print));
  }
  if (count == 0 && !environment.quiet()) PrintNote("no key has this prefix");
  return OkStatus();
}

int VerifyAll(Environment& environment, Deployment& deployment, bool json) {
  const Result<std::uint64_t> records = Wait(deployment.VerifyMetadata(OpContext()));
  if (!records.ok()) return Failed(records.status());
  Description whole;
  whole.fields.Add("verified_records", JsonValue::Int(static_cast<std::int64_t>(*records)));
  return PrintDescription(environment, std::move(whole), json);
}

}  // namespace

int RunInspectWal(Environment& environment, const InspectWalOptions& options) {
  const Result<ByteSource> source = OpenWal(environment, options.source);
  if (!source.ok()) return Failed(source.status());
  Result<Description> description = DescribeWal(*source);
  if (!description.ok()) return Failed(description.status());
  return PrintDescription(environment, *std::move(description), options.json);
}

int RunInspectIndex(Environment& environment, const InspectIndexOptions& options) {
  Result<Description> description = DescribeIndex(environment, options);
  if (!description.ok()) return Failed(description.status());
  return PrintDescription(environment, *std::move(description), options.json);
}

int RunInspectMeta(Environment& environment, const InspectMetaOptions& options) {
  const Result<Deployment*> deployment = environment.OpenUnchecked();
  if (!deployment.ok()) return Failed(deployment.status());
  if (options.verify) return VerifyAll(environment, **deployment, options.json);
  MetadataStore& meta = (*deployment)->metadata();
  if (options.keys || options.key.empty()) {
    const Status listed = ListRecords(environment, meta, options);
    return listed.ok() ? static_cast<int>(kExitOk) : Failed(listed);
  }
  const Result<MetadataRecord> record = FindRecord(meta, options.key);
  if (!record.ok()) return Failed(record.status());
  return PrintDescription(environment, DescribeWhole(*record), options.json);
}

void DefineInspect(Command& root) {
  root.Subcommand("inspect", "Decode stored objects and metadata records")
      .Examples("  lakestream inspect meta --keys\n");
}

void DefineInspectWal(Command& root) {
  Command& command = root.Find("inspect")->Subcommand("wal", "Show the sections, entries and checksum of a WAL object");
  command.Examples("  lakestream inspect wal 2026/11/30/12/0747-a61c6c36-c3d1-46db-a175-29e1c81ebd1f\n");
  InspectWalOptions& options = command.Runs(RunInspectWal);
  command
      .Text("SOURCE", &options.source,
            "A file, \"-\" for standard input, or an object key; always a key if --deployment is given")
      .Required();
  command.Flag("--json", &options.json, "Print JSON, one object per line");
  command.CommonFlags();
}

void DefineInspectIndex(Command& root) {
  Command& command = root.Find("inspect")->Subcommand("index", "Show an index record with its entries and files");
  command.Examples("  lakestream inspect index 00000000000000000014-00000000000000000005-00000000000000000232\n");
  InspectIndexOptions& options = command.Runs(RunInspectIndex);
  command.Text("SOURCE", &options.source,
               "The record's key, a file with its value, or \"-\"; always a key if --deployment is given");
  command.Text("--hex", &options.hex, "The value in hexadecimal").Value("TEXT");
  command.Text("--base64", &options.base64, "The value in Base64").Value("TEXT");
  command.Flag("--json", &options.json, "Print JSON, one object per line");
  command.CommonFlags();
  command.Check([&] {
    const int given = (options.source.empty() ? 0 : 1) + (options.hex ? 1 : 0) + (options.base64 ? 1 : 0);
    if (given != 1) return InvalidArgument("exactly one of SOURCE, --hex and --base64 is required");
    return OkStatus();
  });
}

void DefineInspectMeta(Command& root) {
  Command& command = root.Find("inspect")->Subcommand("meta", "Show or list records of the metadata store");
  command.Examples(
      "  lakestream inspect meta --keys 00000000000000000014\n"
      "  lakestream inspect meta --verify\n");
  InspectMetaOptions& options = command.Runs(RunInspectMeta);
  command.Text("KEY", &options.key, "A record's key, or with --keys a prefix (default: list all)");
  command.Flag("--keys", &options.keys, "List the records whose keys start with KEY");
  command.Flag("--verify", &options.verify, "Check that no record is missing or altered");
  command.Flag("--json", &options.json, "Print JSON, one object per line");
  command.CommonFlags();
  command.Check([&] {
    if (options.verify && (options.keys || !options.key.empty())) {
      return InvalidArgument("--verify checks all records and cannot be combined with KEY or --keys");
    }
    return OkStatus();
  });
}

}  // namespace lakestream
