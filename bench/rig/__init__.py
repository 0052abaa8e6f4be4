"""What all benchmarks share: their sides, servers, clients and report."""
