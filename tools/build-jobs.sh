#!/usr/bin/env bash
# Prints how many compilers to run at once: $LAKESTREAM_JOBS, or one per core as long as each gets 1 GiB of memory.
set -euo pipefail

if [ -n "${LAKESTREAM_JOBS:-}" ]; then
  echo "$LAKESTREAM_JOBS"
  exit
fi
cores=$(nproc)
gib=$(awk '$1 == "MemAvailable:" { print int($2 / 1048576) }' /proc/meminfo)
# In a container, /proc/meminfo describes the host.
for file in /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes; do
  limit=$(cat "$file" 2>/dev/null) || continue
  if [[ $limit =~ ^[0-9]+$ ]] && ((limit >> 30 < gib)); then gib=$((limit >> 30)); fi
done
echo $((gib < 1 ? 1 : gib < cores ? gib : cores))
