layer_sources += files(
  'chosen_partitions.c',
  'verb_partition_remove.c',
  'verb_reindex.c',
  'verb_salvage.c',
  'verb_store.c',
)
