layer_sources = files('drain.c', 'role.c', 'role_config.c', 'successor.c', 'supervisor.c', 'takeover.c')
