layer_sources += files(
  'compressed_body.c',
  'dump_text.c',
  'partition_files.c',
  'quota.c',
  'store_types.c',
)
