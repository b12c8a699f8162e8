layer_sources = files('drain.c', 'monitoring.c', 'role.c', 'role_config.c', 'successor.c', 'supervisor.c', 'takeover.c')
