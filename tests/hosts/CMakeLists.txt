# A cluster on separate hosts, between which packets vanish, and one on the pods of a Kubernetes node.
include(../PythonTests.cmake)

lakestream_runs(lakestream)
lakestream_python_tests(hosts ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>)
# When it fails, its liveness deadlines must pass before it can say why.
set_tests_properties(hosts.Silence PROPERTIES TIMEOUT 900)
