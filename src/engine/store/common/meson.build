layer_sources += files(
  'archive_types.c',
  'backup_marks.c',
  'compressed_body.c',
  'dump_text.c',
  'keyword_limits.c',
  'keywords.c',
  'number_set.c',
  'partition_files.c',
  'quota.c',
  'record_block.c',
  'salvage_item.c',
  'sieve_records.c',
  'store_records.c',
  'store_types.c',
)
layer_deps = [dep_xxhash]
