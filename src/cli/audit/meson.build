layer_sources += files(
  'audit_command.c',
  'audit_log.c',
  'cmd_audit.c',
  'cmd_token.c',
)
