list(APPEND command_deps server_group_state)
