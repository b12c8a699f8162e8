layer_sources += files(
  'dir_commands.c',
  'directory.c',
)
