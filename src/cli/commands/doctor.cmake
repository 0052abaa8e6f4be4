list(APPEND command_deps log_doctor)
