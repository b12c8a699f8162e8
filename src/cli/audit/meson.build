layer_sources += files(
  'audit_command.c',
  'cmd_audit.c',
  'cmd_token.c',
)
