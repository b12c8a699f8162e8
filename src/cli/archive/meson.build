layer_sources += files(
  'cmd_archive.c',
  'cmd_archive_recall.c',
  'cmd_archive_setup.c',
)
