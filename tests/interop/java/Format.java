import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.zip.GZIPInputStream;
import me.lemire.integercompression.differential.IntegratedIntCompressor;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.io.compress.GzipCodec;

/** Encoders and decoders of format version 3, written from the specification. */
final class Format {
    static final ObjectMapper JSON = new ObjectMapper();

    /** One append: a payload that holds some records of one log. */
    record Append(long log, int records, byte[] payload) {}

    /** Where an entry lies in its WAL object. */
    record Slot(int offset, int size, int records) {}

    record Wal(byte[] bytes, Map<Long, List<Slot>> sections, int payloadSize) {}

    record Index(int version, String location, int fileType, int indexType, int messages, long entryBytes,
                 long fileSize, long offsetInFile, int entries, int[] bounds, Map<String, String> extra) {}

    record FileRef(long lastOffset, String name) {}

    record Header(long offset, int records, long timestamp, int size, long cumulative) {}

    // ---- WAL objects -------------------------------------------------------------------------

    static Wal buildWal(List<Append> appends) throws IOException {
        Map<Long, List<Slot>> sections = new HashMap<>();
        ByteArrayOutputStream payload = new ByteArrayOutputStream();
        for (Append a : appends) {
            sections.computeIfAbsent(a.log(), k -> new ArrayList<>())
                .add(new Slot(payload.size(), a.payload().length, a.records()));
            payload.write(a.payload());
        }
        ByteArrayOutputStream region = new ByteArrayOutputStream();
        DataOutputStream out = new DataOutputStream(region);
        out.writeInt(3);
        for (var s : sections.entrySet()) {
            out.writeLong(s.getKey());
            varint(out, s.getValue().size());
            for (Slot slot : s.getValue()) {
                varint(out, slot.offset());
                varint(out, slot.size());
                varint(out, slot.records());
            }
        }
        ByteBuffer object = ByteBuffer.allocate(4 + region.size() + payload.size());
        object.putInt(region.size()).put(region.toByteArray()).put(payload.toByteArray());
        return new Wal(object.array(), sections, payload.size());
    }

    static Wal parseWal(byte[] object) {
        ByteBuffer b = ByteBuffer.wrap(object);
        int length = b.getInt();
        int end = 4 + length;
        int version = b.getInt();
        if (version != 3) {
            throw new IllegalArgumentException("index_version " + version);
        }
        Map<Long, List<Slot>> sections = new LinkedHashMap<>();
        while (b.position() < end) {
            long log = b.getLong();
            int count = varint(b);
            List<Slot> slots = new ArrayList<>(count);
            for (int i = 0; i < count; i++) {
                Slot s = new Slot(varint(b), varint(b), varint(b));
                if ((long) s.offset() + s.size() > object.length - end) {
                    throw new IllegalArgumentException("payload outside the object");
                }
                slots.add(s);
            }
            if (sections.put(log, slots) != null) {
                throw new IllegalArgumentException("two sections of log " + log);
            }
        }
        if (b.position() != end) {
            throw new IllegalArgumentException("index region overrun");
        }
        return new Wal(object, sections, object.length - end);
    }

    static byte[] payload(Wal wal, Slot s) {
        byte[] out = new byte[s.size()];
        System.arraycopy(wal.bytes(), wal.bytes().length - wal.payloadSize() + s.offset(), out, 0, s.size());
        return out;
    }

    private static void varint(DataOutputStream out, int v) throws IOException {
        while ((v & ~0x7f) != 0) {
            out.write(v & 0x7f | 0x80);
            v >>>= 7;
        }
        out.write(v);
    }

    private static int varint(ByteBuffer b) {
        long r = 0;
        for (int i = 0; i < 5; i++) {
            int c = b.get() & 0xff;
            r |= (long) (c & 0x7f) << (7 * i);
            if (c < 0x80) {
                if (r > Integer.MAX_VALUE) {
                    throw new IllegalArgumentException("varint32 too large");
                }
                return (int) r;
            }
        }
        throw new IllegalArgumentException("varint32 too long");
    }

    // ---- index records -----------------------------------------------------------------------

    static String key(long log, long end, long cumulative) {
        return String.format("%020d-%020d-%020d", log, end, cumulative);
    }

    static int[] bounds(List<Slot> slots) {
        int[] a = new int[slots.size()];
        int sum = 0;
        for (int i = 0; i < a.length; i++) {
            sum += slots.get(i).records();
            a[i] = sum;
        }
        return a;
    }

    static Index rawIndex(Wal wal, long log, String name) {
        List<Slot> slots = wal.sections().get(log);
        int records = slots.stream().mapToInt(Slot::records).sum();
        long bytes = slots.stream().mapToLong(Slot::size).sum();
        return new Index(3, name, 0, wal.sections().size() == 1 ? 1 : 0, records, bytes, wal.payloadSize(), -1,
            slots.size(), slots.size() > 1 ? bounds(slots) : null, Map.of());
    }

    static byte[] words(int[] a) {
        int[] w = new IntegratedIntCompressor().compress(a);
        ByteBuffer b = ByteBuffer.allocate(4 * w.length);
        for (int x : w) {
            b.putInt(x);
        }
        return b.array();
    }

    static int[] unwords(byte[] bytes) {
        int[] w = new int[bytes.length / 4];
        ByteBuffer.wrap(bytes).asIntBuffer().get(w);
        return new IntegratedIntCompressor().uncompress(w);
    }

    interface Body {
        void to(CodedOutputStream c) throws IOException;
    }

    private static byte[] message(Body body) throws IOException {
        ByteArrayOutputStream o = new ByteArrayOutputStream();
        CodedOutputStream c = CodedOutputStream.newInstance(o);
        body.to(c);
        c.flush();
        return o.toByteArray();
    }

    static byte[] encode(Index x) throws IOException {
        return message(c -> {
            c.writeEnum(1, x.version());
            c.writeString(2, x.location());
            c.writeEnum(3, x.fileType());
            c.writeEnum(4, x.indexType());
            c.writeInt32(5, x.messages());
            c.writeInt64(6, x.entryBytes());
            c.writeInt64(7, x.fileSize());
            c.writeInt64(8, x.offsetInFile());
            c.writeInt32(9, x.entries());
            if (x.bounds() != null) {
                c.writeByteArray(10, message(e -> {
                    e.writeEnum(1, 1);
                    e.writeInt32(2, 4 * x.bounds().length);
                    e.writeByteArray(3, words(x.bounds()));
                }));
            }
            for (var kv : x.extra().entrySet()) {
                c.writeByteArray(11, message(e -> {
                    e.writeString(1, kv.getKey());
                    e.writeString(2, kv.getValue());
                }));
            }
        });
    }

    static Index decode(byte[] value) throws IOException {
        CodedInputStream c = CodedInputStream.newInstance(value);
        long[] v = new long[10];
        boolean[] seen = new boolean[10];
        String location = null;
        int[] bounds = null;
        Map<String, String> extra = new LinkedHashMap<>();
        for (int tag; (tag = c.readTag()) != 0;) {
            int f = tag >>> 3;
            if (f == 2) {
                location = c.readString();
                seen[2] = true;
            } else if (f >= 1 && f <= 9) {
                v[f] = c.readInt64();
                seen[f] = true;
            } else if (f == 10) {
                CodedInputStream e = CodedInputStream.newInstance(c.readByteArray());
                for (int t; (t = e.readTag()) != 0;) {
                    if (t >>> 3 == 3) {
                        bounds = unwords(e.readByteArray());
                    } else {
                        e.skipField(t);
                    }
                }
            } else if (f == 11) {
                CodedInputStream e = CodedInputStream.newInstance(c.readByteArray());
                String k = null;
                String s = null;
                for (int t; (t = e.readTag()) != 0;) {
                    if (t >>> 3 == 1) {
                        k = e.readString();
                    } else if (t >>> 3 == 2) {
                        s = e.readString();
                    } else {
                        e.skipField(t);
                    }
                }
                if (k == null || s == null || extra.put(k, s) != null) {
                    throw new IllegalArgumentException("bad extraData");
                }
            } else {
                c.skipField(tag);
            }
        }
        for (int f = 1; f <= 9; f++) {
            if (!seen[f]) {
                throw new IllegalArgumentException("field " + f + " is missing");
            }
        }
        if (v[1] != 3) {
            throw new IllegalArgumentException("version " + v[1]);
        }
        return new Index((int) v[1], location, (int) v[3], (int) v[4], (int) v[5], v[6], v[7], v[8], (int) v[9],
            bounds, extra);
    }

    // ---- compacted objects -------------------------------------------------------------------

    static byte[] fileIndex(List<FileRef> files) throws IOException {
        ByteArrayOutputStream o = new ByteArrayOutputStream();
        DataOutputStream d = new DataOutputStream(o);
        for (FileRef f : files) {
            byte[] n = f.name().getBytes(StandardCharsets.UTF_8);
            d.writeLong(f.lastOffset());
            d.writeInt(n.length);
            d.write(n);
        }
        return o.toByteArray();
    }

    static List<FileRef> files(Index x) {
        String text = x.extra().get("CompactedObjectFileIndex");
        if (text == null) {
            throw new IllegalArgumentException("no file index");
        }
        ByteBuffer b = ByteBuffer.wrap(Base64.getDecoder().decode(text));
        List<FileRef> out = new ArrayList<>();
        while (b.hasRemaining()) {
            long last = b.getLong();
            byte[] n = new byte[b.getInt()];
            b.get(n);
            out.add(new FileRef(last, new String(n, StandardCharsets.UTF_8)));
        }
        return out;
    }

    static byte[] entryMetadata(Header h) throws IOException {
        return message(c -> c.writeByteArray(2, message(e -> {
            e.writeInt64(1, h.offset());
            e.writeInt32(2, h.records());
            e.writeInt64(3, h.timestamp());
            e.writeInt32(4, h.size());
            e.writeInt64(5, h.cumulative());
        })));
    }

    static Header entryHeader(byte[] metadata) throws IOException {
        CodedInputStream c = CodedInputStream.newInstance(metadata);
        for (int tag; (tag = c.readTag()) != 0;) {
            if (tag >>> 3 == 2) {
                CodedInputStream e = CodedInputStream.newInstance(c.readByteArray());
                long[] v = new long[6];
                for (int t; (t = e.readTag()) != 0;) {
                    if (t >>> 3 <= 5) {
                        v[t >>> 3] = e.readInt64();
                    } else {
                        e.skipField(t);
                    }
                }
                return new Header(v[1], (int) v[2], v[3], (int) v[4], v[5]);
            }
            c.skipField(tag);
        }
        throw new IllegalArgumentException("no entryHeader");
    }

    /** Companion bytes before gzip. */
    static byte[] companionPlain(List<Header> rows, int rowsPerBlock) throws IOException {
        ByteArrayOutputStream o = new ByteArrayOutputStream();
        DataOutputStream d = new DataOutputStream(o);
        Map<String, Integer> map = new HashMap<>();
        List<Map<String, String>> block = new ArrayList<>();
        for (int i = 0; i < rows.size(); i++) {
            Map<String, String> row = new HashMap<>();
            String offset = Long.toString(rows.get(i).offset());
            row.put("offset", offset);
            row.put("metadata", Base64.getEncoder().encodeToString(entryMetadata(rows.get(i))));
            map.putIfAbsent(offset, i);
            block.add(row);
            if (block.size() == rowsPerBlock) {
                jsonBlock(d, block);
                block.clear();
            }
        }
        jsonBlock(d, block);
        d.writeInt(0x7fffffff);
        jsonBlock(d, map);
        return o.toByteArray();
    }

    private static void jsonBlock(DataOutputStream d, Object value) throws IOException {
        byte[] j = JSON.writeValueAsBytes(value);
        d.writeInt(j.length);
        d.write(j);
    }

    static byte[] hadoopGzip(byte[] plain) throws IOException {
        GzipCodec codec = new GzipCodec();
        codec.setConf(new Configuration(false));
        ByteArrayOutputStream o = new ByteArrayOutputStream();
        try (var z = codec.createOutputStream(o)) {
            z.write(plain);
        }
        return o.toByteArray();
    }

    record Companion(List<Header> rows, TreeMap<Long, Integer> map, List<Integer> blockRows) {}

    static Companion readCompanion(byte[] file) throws IOException {
        DataInputStream in = new DataInputStream(new GZIPInputStream(new ByteArrayInputStream(file)));
        List<Header> rows = new ArrayList<>();
        List<Integer> blocks = new ArrayList<>();
        for (int n; (n = in.readInt()) != 0x7fffffff;) {
            var array = JSON.readTree(in.readNBytes(n));
            blocks.add(array.size());
            for (var row : array) {
                Header h = entryHeader(Base64.getDecoder().decode(row.get("metadata").textValue()));
                if (h.offset() != Long.parseLong(row.get("offset").textValue())) {
                    throw new IllegalArgumentException("row offset differs from its metadata");
                }
                rows.add(h);
            }
        }
        TreeMap<Long, Integer> map = new TreeMap<>();
        JSON.readTree(in.readNBytes(in.readInt())).properties()
            .forEach(f -> map.put(Long.parseLong(f.getKey()), f.getValue().intValue()));
        if (in.read() != -1) {
            throw new IllegalArgumentException("bytes after the offset map");
        }
        return new Companion(rows, map, blocks);
    }

    private Format() {}
}
