layer_sources += files(
  'login_monitor.c',
  'login_port.c',
)
