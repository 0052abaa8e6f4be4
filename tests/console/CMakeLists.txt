include(../PythonTests.cmake)

lakestream_runs(lakestream)
lakestream_python_tests(console ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>)
