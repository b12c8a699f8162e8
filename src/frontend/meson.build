layer_sources += files(
  'frontend.c',
  'frontend_servers.c',
  'frontend_status.c',
)
