layer_sources += files(
  'base64_run.c',
  'bulk_io.c',
  'catalog.c',
  'extent.c',
  'extent_builder.c',
  'pack_cache.c',
  'pack_check.c',
  'pack_file.c',
  'pack_job.c',
  'pack_merge.c',
  'pack_reader.c',
  'pack_reclaim.c',
  'pack_rescue.c',
  'packed_message.c',
  'packs.c',
)
layer_deps = [dep_ssl]
