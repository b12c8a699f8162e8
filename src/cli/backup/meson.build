layer_sources += files(
  'cmd_backup.c',
  'directory_backup.c',
)
