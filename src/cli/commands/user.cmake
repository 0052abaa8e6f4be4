list(APPEND command_deps server_security)
