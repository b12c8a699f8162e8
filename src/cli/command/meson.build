layer_sources += files(
  'args.c',
  'cmd_help.c',
  'command.c',
  'commands.c',
  'help.c',
  'password_prompt.c',
  'printer.c',
  'suggestion.c',
)
