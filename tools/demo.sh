#!/usr/bin/env bash
# The demo that ./run.sh starts after it has checked the arguments: appends a file to a stream, reads it back, tails,
# trims, compacts and exports it, and verifies each step.
#   demo.sh LAKESTREAM flights|own FILE [--s3 | --deployment FILE.toml]
# "flights" means that FILE is the project's flight data. --s3 uses the server of tests/servers/with_s3.py.
set -euo pipefail
export LC_ALL=C

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/lakestream
readonly tail_rows=100
readonly tail_start_seconds=60

fail() { printf 'run.sh: %s\n' "$*" >&2; exit 1; }

on_minio='' config=''
case "$#:${4:-}" in
  3:) ;;
  4:--s3) on_minio=1 ;;
  5:--deployment) config=$5 ;;
  *) fail 'start the demo with ./run.sh' ;;
esac
binary=$1 prefix=$2 file=$3

# --- helpers ----------------------------------------------------------------------------------------------------------

work=$(mktemp -d "${TMPDIR:-/tmp}/lakestream-run.XXXXXX")
pids=()
names=()
# Called by the trap: whatever this script started and has not waited for is ended with it.
cleanup() {
  if [ ${#pids[@]} -gt 0 ]; then
    kill "${pids[@]}" 2>/dev/null || true
    wait "${pids[@]}" 2>/dev/null || true
  fi
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

file_bytes=$(stat -c %s "$file")
# No step may hang: a minute, and a second more for every MiB.
limit=$((60 + file_bytes / 1048576))

now_us() { printf '%s' "${EPOCHREALTIME/./}"; }
calc() { awk "BEGIN { printf \"$1\", $2 }"; }
mib() { calc %.2f "$1 / 1048576"; }
# A count of records and bytes, and the microseconds it took.
rate() { calc "%.0f records, %.2f MiB in %.3f s: %.0f records/s, %.1f MiB/s" "$1, $2 / 1048576, $3 / 1e6, $1 * 1e6 / $3, $2 / 1.048576 / $3"; }
lines_in() { as_lines "$1" | wc -l; }
# What reading the records of a file gives: its bytes, the last line always closed by a newline.
as_lines() { cat -- "$1"; ends_in_newline "$1" || echo; }
ends_in_newline() { [ ! -s "$1" ] || [ "$(tail -c 1 -- "$1" | od -An -tx1)" = ' 0a' ]; }
# Files and their bytes below a folder. It is not there before the first one, and a file may go away meanwhile.
files_in() {
  { find "$1" -type f ! -name '.*' -printf '%s\n' 2>/dev/null || true; } |
    awk -v what="$2" '{ sum += $1 } END { printf "%.0f %s, %.2f MiB", NR, what, sum / 1048576 }'
}
# stored wal|compacted: the objects in a root. A bucket is listed through the command.
stored() {
  if [ -z "$config" ]; then files_in "$data/$1" objects; return; fi
  { "$binary" cost --json "${where[@]}" 2>/dev/null || true; } | grep -o '"kind":"[a-z]*","objects":[0-9]*,"bytes":[0-9]*' |
    awk -F '[":,]+' -v root="$1" '$3 == root || ($3 == "companion" && root == "compacted") { n += $5; sum += $7 }
      END { printf "%.0f objects, %.2f MiB", n, sum / 1048576 }' || true
}
index_records() {
  "$binary" stream describe "$stream" --json "${where[@]}" | grep -o '"index_records":[0-9]*' |
    awk -F: '{ sum += $2 } END { print sum + 0 }'
}
# Compares standard input with a file; what it prints, if they differ, completes a sentence.
same_as() {
  cmp - "$1" >"$work/cmp" 2>&1 && return
  sed -E 's/.*differ: .* ([0-9]+), line ([0-9]+)$/the first difference is at byte \1, in line \2/
    s/.*EOF.* after byte ([0-9]+),.*/one is longer than the other, they are the same up to byte \1/' "$work/cmp"
  return 1
}

# start NAME COMMAND...: in the background; its output goes to files called NAME in the work folder.
start() {
  local name=$1
  shift
  timeout --kill-after=5 "$limit" "$@" </dev/null >"$work/$name.out" 2>"$work/$name.err" &
  pids+=($!)
  names+=("$name")
}

any_running() {
  local pid
  for pid in "${pids[@]}"; do
    if kill -0 "$pid" 2>/dev/null; then return 0; fi
  done
  return 1
}

# finish WHAT: waits for all that was started; says every five seconds that it still runs.
finish() {
  local what=$1 began=$SECONDS told=$SECONDS i status
  while any_running; do
    sleep 0.02
    if ((SECONDS - told >= 5)); then
      told=$SECONDS
      echo "   still $what: $((SECONDS - began)) s of at most $limit"
    fi
  done
  for i in "${!pids[@]}"; do
    status=0
    wait "${pids[$i]}" || status=$?
    [ "$status" -ne 124 ] || { pids=(); fail "$what took longer than $limit s"; }
    if [ "$status" -ne 0 ]; then
      sed 's/^/   /' "$work/${names[$i]}.err" >&2
      fail "$what failed with exit status $status (${names[$i]})"
    fi
  done
  pids=()
  names=()
}

# --- the job ----------------------------------------------------------------------------------------------------------

if [ -n "$on_minio" ]; then
  config="s3://$LAKESTREAM_TEST_S3_BUCKET/demo?endpoint=$LAKESTREAM_TEST_S3_ENDPOINT"
  # The working copies of the metadata go with the work folder.
  export TMPDIR=$work LAKESTREAM_WRITER_SETTLE_TIME=2s LAKESTREAM_CLUSTER_SETTLE_SECONDS=3
  data=$config
  shown_data="s3://$LAKESTREAM_TEST_S3_BUCKET/demo on MinIO at $LAKESTREAM_TEST_S3_ENDPOINT"
elif [ -n "$config" ]; then
  data=$config
else
  data=${LAKESTREAM_DATA:-$root/data}
  mkdir -p "$data"
  data=$(realpath -- "$data")
fi
stream=$prefix-$(date -u +%Y%m%d-%H%M%S)-$$
where=(--deployment "$data")
records=$(lines_in "$file")

cat <<END

$("$binary" version | sed -n 1p)
   file        $file ($records lines, $(mib "$file_bytes") MiB)
   deployment  ${shown_data:-$data}
   stream      $stream, 3 partitions

END

start create "$binary" stream create "$stream" --partitions 3 "${where[@]}"
finish 'creating the stream'
objects_before=$(stored wal)

# Three runs of whole lines, one per partition; a part may be empty when there are few lines.
split --number=l/3 --numeric-suffixes --suffix-length=1 -- "$file" "$work/part"

echo '1. Append: three processes at once, one per partition'
began=$(now_us)
for p in 0 1 2; do
  if [ -s "$work/part$p" ]; then
    last_part=$p
    start "append$p" "$binary" append "$stream" "$work/part$p" --partition "$p" "${where[@]}"
  fi
done
finish appending
echo "   $(rate "$records" "$file_bytes" $(($(now_us) - began)))"
for p in 0 1 2; do
  [ ! -e "$work/append$p.err" ] || sed -n "s/^acknowledged/   partition $p: &/p" "$work/append$p.err"
done

echo '2. Read back and compare byte for byte'
began=$(now_us)
for p in 0 1 2; do
  options=()
  # Records are lines without their newline, and reading gives one to each; where the file has none, neither has this.
  if [ "$p" = "$last_part" ] && ! ends_in_newline "$file"; then options=(--no-final-lf); fi
  start "read$p" "$binary" read "$stream" --partition "$p" "${options[@]}" "${where[@]}"
done
finish 'reading back'
took=$(($(now_us) - began))
difference=$(cat "$work"/read[012].out | same_as "$file") || fail "what was read back is not $file: $difference"
echo "   $(rate "$records" "$file_bytes" "$took")"
echo '   identical'

echo '3. Tail partition 0 while another process appends to it'
in_part0=$(lines_in "$work/part0")
head -n "$tail_rows" -- "$file" >"$work/more"
more=$(lines_in "$work/more")
# The tail starts one record before the end: once that record has come, it waits for new ones.
start tail "$binary" read "$stream" --partition 0 --from $((in_part0 - 1)) --max $((more + 1)) --follow "${where[@]}"
deadline=$((SECONDS + tail_start_seconds))
until [ -s "$work/tail.out" ]; do
  any_running || finish 'starting the tail'
  ((SECONDS < deadline)) || fail "the tail printed nothing for $tail_start_seconds s"
  sleep 0.02
done
began=$(now_us)
start more "$binary" append "$stream" "$work/more" --partition 0 "${where[@]}"
finish tailing
took=$(($(now_us) - began))
difference=$({ as_lines "$work/part0" | tail -n 1; as_lines "$work/more"; } | same_as "$work/tail.out") ||
  fail "the tail saw something else than what was appended: $difference"
echo "   $more records came through, identical, $(calc %.0f "$took / 1000") ms after the second process was started"

echo '4. Trim the older half of what the first process appended to partition 0'
before=$(((in_part0 + 1) / 2))
start trim "$binary" trim "$stream" --partition 0 --before "$before" "${where[@]}"
finish trimming
start rest "$binary" read "$stream" --partition 0 "${where[@]}"
finish 'reading after the trim'
difference=$({ as_lines "$work/part0"; as_lines "$work/more"; } | tail -n +$((before + 1)) | same_as "$work/rest.out") ||
  fail "after the trim, partition 0 does not start at offset $before: $difference"
echo "   it now starts at offset $before; all $((in_part0 + more - before)) records from there on are as before"

echo '5. Compact: what was appended becomes Parquet, and reads as before'
for p in 0 1 2; do start "raw$p" "$binary" read "$stream" --partition "$p" "${where[@]}"; done
finish 'reading before the compaction'
records_before=$(index_records)
if [ -n "${LAKESTREAM_CLUSTER_SETTLE_SECONDS:-}" ]; then
  echo "   waiting $LAKESTREAM_CLUSTER_SETTLE_SECONDS s, because with remote metadata records younger than settle_time are not compacted"
  sleep "$LAKESTREAM_CLUSTER_SETTLE_SECONDS"
fi
began=$(now_us)
start compact "$binary" compact --stream "$stream" --now "${where[@]}"
finish compacting
took=$(($(now_us) - began))
sed 's/^/   /' "$work/compact.out"
for p in 0 1 2; do start "compacted$p" "$binary" read "$stream" --partition "$p" "${where[@]}"; done
finish 'reading what was compacted'
difference=$(cat "$work"/compacted[012].out | same_as <(cat "$work"/raw[012].out)) ||
  fail "what was compacted reads differently: $difference"
rows=$(sed -n 's/.* \([0-9]*\) entr[a-z]* of .*/\1/p' "$work/compact.out" | awk '{ sum += $1 } END { print sum + 0 }')
[ "$rows" -gt 0 ] || fail 'nothing was compacted'
echo "   in $(calc %.3f "$took / 1e6") s; the same records read from the Parquet files: identical"
echo "   index records of the stream: $records_before before, $(index_records) now"
python=$({ find "$cache" -path '*/pyarrow-*/bin/python' 2>/dev/null || true; } | sort | tail -n 1)
if [ -n "$python" ] && [ -z "$config" ]; then
  # Of a topic the folder's name is the stream's own, which ends in the topic's id.
  folder=$(find "$data/compacted/default" -mindepth 1 -maxdepth 1 -name "$stream-topic-id-*")
  read -r foreign_rows foreign_bytes < <("$python" - "$folder" <<'END'
import pathlib, sys
import pyarrow.compute, pyarrow.parquet
files = [pyarrow.parquet.read_table(file)["payload"] for file in pathlib.Path(sys.argv[1]).glob("*.parquet")]
sizes = [pyarrow.compute.binary_length(payloads) for payloads in files]
print(sum(len(each) for each in sizes), sum(pyarrow.compute.sum(each).as_py() or 0 for each in sizes))
END
  ) || fail 'pyarrow cannot read the Parquet files'
  [ "$foreign_rows" = "$rows" ] || fail "pyarrow finds $foreign_rows rows in the Parquet files, not $rows"
  echo "   pyarrow reads the files, too: $foreign_rows rows, $(mib "$foreign_bytes") MiB of payloads"
fi

echo '6. Check the whole deployment: every record and every byte, and each against the other'
start fsck "$binary" fsck --deep "${where[@]}"
finish checking
# Other programs may use the folder, too: notes are legal, and damage has ended the command already.
echo "   $(tail -n 1 "$work/fsck.out")"

echo '7. Export the file as an Iceberg table, one row per record, and query it'
# A second stream, because the first has lost its header line to the trim.
table=$stream-table
start create "$binary" stream create "$table" --partitions 3 "${where[@]}"
finish 'creating the second stream'
start fill "$binary" append "$table" "$file" "${where[@]}"
finish 'appending to the second stream'
options=()
[ "$prefix" != flights ] || options=(--value csv)
start export "$binary" export "$table" "$work/table" --iceberg "${options[@]}" "${where[@]}"
finish exporting
pyiceberg=$({ find "$cache" -maxdepth 4 -path '*/pyiceberg-*[0-9]/lib/*/site-packages' 2>/dev/null || true; } | sort | tail -n 1)
if [ -z "$python" ] || [ -z "$pyiceberg" ]; then
  echo '   not queried: pyiceberg is not installed (tools/setup.sh demo)'
elif [ "$prefix" = flights ]; then
  PYTHONPATH=$pyiceberg "$python" - "$work/table" >"$work/carriers" <<'END' || fail 'pyiceberg cannot query the table'
import sys
from pyiceberg.table import StaticTable
counts = StaticTable.from_metadata(sys.argv[1]).scan().to_arrow().group_by("carrier").aggregate([([], "count_all")])
for row in counts.sort_by([("count_all", "descending"), ("carrier", "ascending")]).to_pylist():
    print(row["carrier"], row["count_all"])
END
  difference=$(awk -F, 'NR > 1 { n[$10]++ } END { for (carrier in n) print carrier, n[carrier] }' "$file" |
    sort -k2,2nr -k1,1 | same_as "$work/carriers") || fail "the table has other flights than the file: $difference"
  echo '   flights per carrier, the same as in the file:'
  paste -d , - - - - - - - - <"$work/carriers" | sed 's/,*$//; s/,/, /g; s/^/   /'
else
  exported=$(PYTHONPATH=$pyiceberg "$python" - "$work/table" <<'END'
import sys
from pyiceberg.table import StaticTable
print(StaticTable.from_metadata(sys.argv[1]).scan(selected_fields=["offset"]).to_arrow().num_rows)
END
  ) || fail 'pyiceberg cannot query the table'
  [ "$exported" = "$records" ] || fail "the table has $exported rows, not $records"
  echo "   pyiceberg counts $exported rows, one per line"
fi

if [ -n "$on_minio" ]; then
  echo '8. Serve Kafka clients, destroy the gateway and its disk, and start again from the bucket'
  python3 -B "$root/tools/bucket_demo.py" "$binary" "$config" "$file" || fail 'the gateway did not survive'
fi

echo "
All of it is right. In the WAL root: $(stored wal) (before this run: $objects_before)
In the compacted root: $(stored compacted)"
if [ -n "$on_minio" ]; then
  echo 'The server and its data are removed now. To use a bucket of your own, see docs/reference/bucket.md.'
  exit 0
fi
[ -z "${LAKESTREAM_CLUSTER_SETTLE_SECONDS:-}" ] || exit 0
shown=$(realpath --relative-to="$PWD" -- "$binary")
cat <<END

Try next:
   $shown stream list --deployment '$data'
   $shown read $stream --partition 1 --max 5 --deployment '$data'
   $shown read $stream --partition 2 --from end --follow --deployment '$data'
   $shown export $table my-table --iceberg --value $([ "$prefix" = flights ] && echo csv || echo text) --deployment '$data'
   $shown help
END
if [ -z "$config" ]; then
  echo "To start over, remove $data."
else
  echo "To remove this run's data, use \"$shown stream drop\" on $stream and $table."
fi
