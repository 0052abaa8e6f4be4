list(APPEND command_deps mirror server_quotas server_security)
