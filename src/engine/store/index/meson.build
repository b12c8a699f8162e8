layer_sources += files(
  'checkpoint.c',
  'checkpoint_file.c',
  'index.c',
  'index_arriving.c',
  'index_attribute.c',
  'index_grants.c',
  'index_modseq.c',
  'index_operation.c',
  'index_quota.c',
  'index_seen.c',
  'index_usage.c',
)
