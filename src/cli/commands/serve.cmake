list(APPEND command_deps runtime_asio server)
