// The gateway's metrics (docs/reference/metrics.md), read from Prometheus's text format.

export class Metrics {
  /** @param {string} text */
  constructor(text) {
    /** @type {Map<string, { labels: string, value: number }[]>} */
    this.samples = new Map();
    for (const [, name, labels, value] of text.matchAll(/^lakestream_(\w+)(\{.*\})? (\S+)$/gm)) {
      const family = this.samples.get(name) ?? [];
      family.push({ labels: labels ?? "", value: Number(value) });
      this.samples.set(name, family);
    }
    this.age = this.sum("process_age_seconds");
  }

  /**
   * @param {string} name without "lakestream_"
   * @param {RegExp} labels
   */
  select(name, labels = /^/) {
    return (this.samples.get(name) ?? []).filter((sample) => labels.test(sample.labels));
  }

  /**
   * @param {string} name
   * @param {RegExp} [labels]
   */
  sum(name, labels) {
    return this.select(name, labels).reduce((total, sample) => total + sample.value, 0);
  }

  /**
   * @param {Metrics} earlier
   * @param {string} name of a counter
   * @param {RegExp} [labels]
   */
  increase(earlier, name, labels) {
    return Math.max(0, this.sum(name, labels) - earlier.sum(name, labels));
  }

  /**
   * A quantile of what a histogram has recorded since `earlier`, interpolated within its bucket. NaN for nothing.
   * @param {Metrics} earlier
   * @param {string} name
   * @param {RegExp} labels
   * @param {number} fraction
   */
  quantile(earlier, name, labels, fraction) {
    const before = earlier.select(`${name}_bucket`, labels);
    const rank = fraction * this.increase(earlier, `${name}_count`, labels);
    let lower = { bound: 0, count: 0 };
    for (const [i, bucket] of this.select(`${name}_bucket`, labels).entries()) {
      const bound = Number(/le="([^"]*)"/.exec(bucket.labels)?.[1]) || lower.bound;
      const count = bucket.value - (before[i]?.value ?? 0);
      if (count >= rank) return lower.bound + ((bound - lower.bound) * (rank - lower.count)) / (count - lower.count);
      lower = { bound, count };
    }
    return NaN;
  }
}
