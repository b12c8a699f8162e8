layer_sources += files(
  'audit_event.c',
  'audit_log.c',
  'audit_reserve.c',
)
