include(../PythonTests.cmake)

lakestream_runs(lakestream kafka-transcode)
lakestream_python_tests(gateway ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>)
