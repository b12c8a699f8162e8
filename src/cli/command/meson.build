layer_sources += files(
  'args.c',
  'audit_command.c',
  'cmd_help.c',
  'command.c',
  'differences.c',
  'help.c',
  'installed.c',
  'password_prompt.c',
  'printer.c',
  'quota_size.c',
  'suggestion.c',
  'time_option.c',
)
