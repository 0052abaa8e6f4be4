include(../PythonTests.cmake)

lakestream_runs(lakestream kafka-transcode oxia_driver)
lakestream_python_tests(gateway ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>)
