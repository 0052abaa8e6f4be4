import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.avro.Schema;
import org.apache.avro.SchemaBuilder;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericRecord;
import org.apache.hadoop.conf.Configuration;
import org.apache.parquet.avro.AvroParquetReader;
import org.apache.parquet.avro.AvroParquetWriter;
import org.apache.parquet.hadoop.ParquetFileReader;
import org.apache.parquet.io.LocalInputFile;
import org.apache.parquet.io.LocalOutputFile;

/** The procedures of the format: append, read, compaction, trim, lease, fence and deletion. */
final class Engine {
    static final long MAX = Long.MAX_VALUE;
    static final String BINDING = "KAFKA_BATCHED_RAW_PARQUET";
    static final int ROWS_PER_BLOCK = 10_000;
    static final DateTimeFormatter WAL_PREFIX = DateTimeFormatter.ofPattern("yyyy/MM/dd/HH/mm/ss/");
    static final Schema ROW = SchemaBuilder.record("KafkaMessage").fields().optionalBytes("payload").endRecord();

    final Meta meta;
    final Store wal;
    final Store compacted;
    record Ack(long log, long offset, int records, long timestamp, int size, long cumulative) {}

    record Read(Format.Header header, byte[] payload, String from) {}

    Engine(Meta meta, Store wal, Store compacted) {
        this.meta = meta;
        this.wal = wal;
        this.compacted = compacted;
    }

    static byte[] utf8(String s) {
        return s.getBytes(StandardCharsets.UTF_8);
    }

    // ---- leases and fences -------------------------------------------------------------------

    String lease(long log) throws Exception {
        String p = Long.toString(log);
        String token = UUID.randomUUID().toString();
        String k = "/stream-write-leases/" + log + "/" + token;
        if (meta.create(p, k, utf8(token), true) == null) {
            throw new IllegalStateException("token in use");
        }
        if (meta.get(p, "/stream-write-fences/" + log, Meta.Cmp.EQUAL) != null) {
            meta.delete(p, k);
            throw new IllegalStateException("log " + log + " is fenced");
        }
        return k;
    }

    void release(long log, String leaseKey) throws Exception {
        meta.delete(Long.toString(log), leaseKey);
    }

    // ---- append ------------------------------------------------------------------------------

    /** One WAL object; the caller holds the leases. */
    List<Ack> append(List<Format.Append> appends) throws Exception {
        Format.Wal w = Format.buildWal(appends);
        String name = LocalDateTime.now(ZoneOffset.UTC).format(WAL_PREFIX) + UUID.randomUUID();
        wal.put(name, w.bytes());
        List<Ack> acks = new ArrayList<>();
        for (var s : w.sections().entrySet()) {
            long log = s.getKey();
            Format.Index x = Format.rawIndex(w, log, name);
            Meta.Rec r = meta.sequence(Long.toString(log), String.format("%020d", log), x.messages(), x.entryBytes(),
                Format.encode(x));
            long[] k = parseKey(r.key());
            long offset = k[1] - x.messages();
            long cumulative = k[2] - x.entryBytes();
            for (Format.Slot slot : s.getValue()) {
                cumulative += slot.size();
                acks.add(new Ack(log, offset, slot.records(), r.created(), slot.size(), cumulative));
                offset += slot.records();
            }
        }
        return acks;
    }

    static long[] parseKey(String key) {
        String[] p = key.split("-");
        return new long[] {Long.parseLong(p[0]), Long.parseLong(p[1]), Long.parseLong(p[2])};
    }

    // ---- read --------------------------------------------------------------------------------

    long marker(long log) throws Exception {
        Meta.Rec r = meta.get(Long.toString(log), "/mark-deleted-offsets/" + log, Meta.Cmp.EQUAL);
        return r == null ? 0 : Long.parseLong(new String(r.value(), StandardCharsets.US_ASCII));
    }

    private boolean mine(Meta.Rec r, long log) {
        return r != null && r.key().startsWith(String.format("%020d-", log));
    }

    Meta.Rec covering(long log, long offset) throws Exception {
        Meta.Rec r = meta.get(Long.toString(log), Format.key(log, offset, MAX), Meta.Cmp.HIGHER);
        return mine(r, log) ? r : null;
    }

    Meta.Rec last(long log) throws Exception {
        Meta.Rec r = meta.get(Long.toString(log), Format.key(log, MAX, MAX), Meta.Cmp.FLOOR);
        return mine(r, log) ? r : null;
    }

    /** All entries from an offset on, walking the records one after the other. */
    List<Read> read(long log, long from, String directory) throws Exception {
        List<Read> out = new ArrayList<>();
        long at = Math.max(from, marker(log));
        while (true) {
            Meta.Rec r = covering(log, at);
            if (r == null) {
                return out;
            }
            Format.Index x = Format.decode(r.value());
            long[] k = parseKey(r.key());
            long start = k[1] - x.messages();
            for (Read e : x.fileType() == 0 ? raw(log, r, x, start, k[2]) : parquet(x, directory, at)) {
                if (e.header().offset() + e.header().records() > at) {
                    out.add(e);
                }
            }
            at = k[1];
        }
    }

    private List<Read> raw(long log, Meta.Rec r, Format.Index x, long start, long cumulative) throws Exception {
        byte[] object = wal.get(x.location());
        if (object == null) {
            throw new IllegalStateException("no object " + x.location());
        }
        Format.Wal w = Format.parseWal(object);
        List<Format.Slot> slots = w.sections().get(log);
        if (slots == null || slots.size() != x.entries()) {
            throw new IllegalStateException("section does not match the record");
        }
        if (x.fileSize() != w.payloadSize()) {
            throw new IllegalStateException("file_size is not the size of the payload region");
        }
        if (slots.size() > 1 && !java.util.Arrays.equals(x.bounds(), Format.bounds(slots))) {
            throw new IllegalStateException("entry_offsets do not match the section");
        }
        List<Read> out = new ArrayList<>();
        long o = start;
        long c = cumulative - x.entryBytes();
        for (Format.Slot s : slots) {
            c += s.size();
            out.add(new Read(new Format.Header(o, s.records(), r.created(), s.size(), c), Format.payload(w, s), "RAW"));
            o += s.records();
        }
        if (c != cumulative) {
            throw new IllegalStateException("entry_size_bytes does not match the section");
        }
        return out;
    }

    private List<Read> parquet(Format.Index x, String directory, long at) throws Exception {
        List<Read> out = new ArrayList<>();
        for (Format.FileRef f : Format.files(x)) {
            if (f.lastOffset() < at) {
                continue;
            }
            out.addAll(readFile(compacted.get(directory + "/" + f.name()),
                compacted.get(directory + "/" + f.name().replace(".parquet", ".index"))));
        }
        return out;
    }

    static List<Read> readFile(byte[] parquet, byte[] companion) throws Exception {
        var rows = Format.readCompanion(companion);
        Path tmp = Files.createTempFile("interop", ".parquet");
        try {
            Files.write(tmp, parquet);
            try (var r = ParquetFileReader.open(new LocalInputFile(tmp))) {
                String binding = r.getFileMetaData().getKeyValueMetaData().get("entrySerDeType");
                if (!BINDING.equals(binding)) {
                    throw new IllegalStateException("entrySerDeType " + binding);
                }
            }
            List<Read> out = new ArrayList<>();
            try (var r = AvroParquetReader.<GenericRecord>builder(new LocalInputFile(tmp)).build()) {
                int row = 0;
                for (GenericRecord g; (g = r.read()) != null; row++) {
                    java.nio.ByteBuffer b = (java.nio.ByteBuffer) g.get("payload");
                    byte[] payload = new byte[b.remaining()];
                    b.get(payload);
                    Format.Header h = rows.rows().get(row);
                    if (h.size() != payload.length || rows.map().get(h.offset()) != row) {
                        throw new IllegalStateException("row " + row + " does not match the companion");
                    }
                    out.add(new Read(h, payload, "PARQUET"));
                }
                if (row != rows.rows().size()) {
                    throw new IllegalStateException("row counts differ");
                }
            }
            return out;
        } finally {
            Files.delete(tmp);
        }
    }

    // ---- compaction --------------------------------------------------------------------------

    static byte[] writeParquet(List<Read> rows, String companionName) throws Exception {
        Path tmp = Path.of(System.getProperty("java.io.tmpdir"), "interop-" + UUID.randomUUID());
        Map<String, String> extra = new HashMap<>();
        extra.put("rowMetadata", companionName);
        extra.put("schemaType", "avro");
        extra.put("entrySerDeType", BINDING);
        try {
            try (var w = AvroParquetWriter.<GenericRecord>builder(new LocalOutputFile(tmp))
                    .withMinRowCountForPageSizeCheck(10).withMaxRowCountForPageSizeCheck(10_000)
                    .withRowGroupSize(8L << 20).withSchema(ROW).withConf(new Configuration(false))
                    .withExtraMetaData(extra).build()) {
                for (Read r : rows) {
                    GenericData.Record g = new GenericData.Record(ROW);
                    g.put("payload", java.nio.ByteBuffer.wrap(r.payload()));
                    w.write(g);
                }
            }
            return Files.readAllBytes(tmp);
        } finally {
            Files.deleteIfExists(tmp);
        }
    }

    record Range(long start, long end, long cumulativeStart, long cumulativeEnd) {}

    /** Writes the compacted files of [s, e), rowsPerFile rows each. */
    Format.Index writeRange(long log, Range range, String directory, int rowsPerFile) throws Exception {
        List<Read> rows = read(log, range.start(), directory).stream()
            .filter(r -> r.header().offset() < range.end()).toList();
        List<Format.FileRef> files = new ArrayList<>();
        for (int i = 0; i < rows.size(); i += rowsPerFile) {
            List<Read> part = rows.subList(i, Math.min(rows.size(), i + rowsPerFile));
            String base = "ursa-" + UUID.randomUUID();
            compacted.put(directory + "/" + base + ".index", Format.hadoopGzip(
                Format.companionPlain(part.stream().map(Read::header).toList(), ROWS_PER_BLOCK)));
            compacted.put(directory + "/" + base + ".parquet", writeParquet(part, base + ".index"));
            Format.Header h = part.get(part.size() - 1).header();
            files.add(new Format.FileRef(h.offset() + h.records() - 1, base + ".parquet"));
        }
        long bytes = range.cumulativeEnd() - range.cumulativeStart();
        return new Format.Index(3, files.get(0).name(), 1, 1, (int) (range.end() - range.start()), bytes,
            bytes, 0, 1, null,
            Map.of("CompactedObjectFileIndex", Base64.getEncoder().encodeToString(Format.fileIndex(files))));
    }

    /** Steps C3 to C5. */
    void install(long log, Range range, Format.Index x) throws Exception {
        String p = Long.toString(log);
        String lease = lease(log);
        try {
            String k = Format.key(log, range.end(), range.cumulativeEnd());
            if (meta.get(p, k, Meta.Cmp.EQUAL) != null) {
                meta.put(p, k, Format.encode(x));
            }
            meta.deleteRange(p, Format.key(log, range.start() + 1, 0), Format.key(log, range.end() - 1, MAX));
            meta.put(null, "/first-uncompacted-offset/" + log, utf8(Long.toString(range.end() + 1)));
        } finally {
            release(log, lease);
        }
    }

    /** The run of RAW records that starts at an offset. */
    Range range(long log, long start, int maxRecords) throws Exception {
        long at = start;
        long first = -1;
        long end = -1;
        long c = -1;
        for (int i = 0; i < maxRecords; i++) {
            Meta.Rec r = covering(log, at);
            if (r == null || Format.decode(r.value()).fileType() != 0) {
                break;
            }
            long[] k = parseKey(r.key());
            Format.Index x = Format.decode(r.value());
            if (first < 0) {
                first = k[2] - x.entryBytes();
                start = k[1] - x.messages();
            }
            at = k[1];
            end = k[1];
            c = k[2];
        }
        return end < 0 ? null : new Range(start, end, first, c);
    }

    // ---- trim and deletion -------------------------------------------------------------------

    long softTrim(long log, long through) throws Exception {
        String p = Long.toString(log);
        String k = "/mark-deleted-offsets/" + log;
        String lease = lease(log);
        try {
            Meta.Rec last = last(log);
            if (last == null) {
                return -1;
            }
            long b = Math.min(through + 1, parseKey(last.key())[1] - Format.decode(last.value()).messages());
            for (int i = 0; i < 4; i++) {
                Meta.Rec m = meta.get(p, k, Meta.Cmp.EQUAL);
                long now = m == null ? 0 : Long.parseLong(new String(m.value(), StandardCharsets.US_ASCII));
                if (b <= now) {
                    return now;
                }
                byte[] v = utf8(Long.toString(b));
                if ((m == null ? meta.create(p, k, v, false) : meta.swap(p, k, v, m.version())) != null) {
                    return b;
                }
            }
            throw new IllegalStateException("marker contended");
        } finally {
            release(log, lease);
        }
    }

    void hardTrim(long log, long x) throws Exception {
        String lease = lease(log);
        try {
            meta.deleteRange(Long.toString(log), Format.key(log, 0, 0), Format.key(log, x, MAX));
        } finally {
            release(log, lease);
        }
    }

    void fence(long log) throws Exception {
        meta.create(Long.toString(log), "/stream-write-fences/" + log, new byte[] {1}, false);
    }
}
