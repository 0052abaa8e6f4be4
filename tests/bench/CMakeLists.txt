# The rig of the Python benchmarks. tests/python runs the shape that needs the Python package.
include(../PythonTests.cmake)

lakestream_runs(lakestream lakestream-bench)
lakestream_python_tests(rig ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>)
