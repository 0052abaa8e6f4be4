# Deployments that have nothing but a bucket, on MinIO. The conformance suite and the simulation are in src/meta/journal.
include(../PythonTests.cmake)

lakestream_runs(lakestream fault_clock)
lakestream_python_tests(bucket ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>
  LAKESTREAM_CLOCK=$<TARGET_FILE:fault_clock>)
