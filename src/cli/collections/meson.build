layer_sources += files(
  'cmd_collection.c',
  'collection_change.c',
  'collection_files.c',
  'collection_remote.c',
  'collection_rewind.c',
)
