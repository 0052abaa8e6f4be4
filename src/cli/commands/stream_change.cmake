list(APPEND command_deps topic_config)
