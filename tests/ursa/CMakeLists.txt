# Deployments that Ursa wrote, on real Oxia and S3 servers.
include(../PythonTests.cmake)

lakestream_runs(lakestream oxia_listing)
lakestream_python_tests(ursa ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream> OXIA_LISTING=$<TARGET_FILE:oxia_listing>)
