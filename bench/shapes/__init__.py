"""Importing this package registers every shape."""

# isort: off
from shapes import standard_load, standard_reads, standard_writes, capacity, large_sweep, producers  # noqa: F401
from shapes import folder, polls, bucket, company, wide, features, tables, overload, registry, libraries  # noqa: F401
from shapes import index_life, billed_loads  # noqa: F401
