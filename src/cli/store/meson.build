layer_sources += files(
  'chosen_partitions.c',
  'cmd_compact.c',
  'cmd_partition_remove.c',
  'cmd_reindex.c',
  'cmd_salvage.c',
  'cmd_store.c',
)
