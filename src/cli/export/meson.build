layer_sources += files(
  'export_fetch.c',
  'export_files.c',
  'verb_export.c',
)
