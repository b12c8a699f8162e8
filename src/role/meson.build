layer_sources = files('await_network.c', 'drain.c', 'monitoring.c', 'role.c', 'role_config.c', 'stop.c', 'successor.c', 'supervisor.c', 'takeover.c', 'watchdog.c')
layer_sources += files('deferrals.c', 'role_facts.c', 'role_host.c', 'trace_port.c', 'traffic.c')
