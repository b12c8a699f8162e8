layer_sources += files(
  'route_access.c',
  'route_audit.c',
)
