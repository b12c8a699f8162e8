layer_sources += files(
  'compressed_body.c',
  'partition_files.c',
  'quota.c',
  'store_types.c',
)
