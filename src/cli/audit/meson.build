layer_sources += files(
  'cmd_audit.c',
  'cmd_token.c',
)
