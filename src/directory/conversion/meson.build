layer_sources += files(
  'conversion_copy.c',
  'conversion_stage.c',
  'dir_convert.c',
  'dir_export.c',
  'dir_import.c',
)
