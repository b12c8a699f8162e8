layer_sources += files(
  'cmd_export.c',
  'export_account.c',
  'export_fetch.c',
  'export_files.c',
)
