layer_sources += files(
  'compressed_body.c',
  'dump_text.c',
  'partition_files.c',
  'quota.c',
  'salvage_item.c',
  'sieve_records.c',
  'store_types.c',
)
layer_deps = [dep_xxhash, dep_zstd]
