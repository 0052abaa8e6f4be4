include(../PythonTests.cmake)

lakestream_runs(lakestream lakestream-bench fault_clock)

lakestream_python_tests(cli ARGUMENTS $<TARGET_FILE:lakestream> ENVIRONMENT LAKESTREAM_CLOCK=$<TARGET_FILE:fault_clock>)
set_tests_properties(cli.DashboardData PROPERTIES LABELS slow)
