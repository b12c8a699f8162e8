layer_sources += files(
  'audit_log.c',
)
