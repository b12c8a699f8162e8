layer_sources += files(
  'command_table.c',
)
