layer_sources += files(
  'cyrus_spool.c',
  'partition_list.c',
  'restore_marker.c',
  'store.c',
  'store_identity.c',
  'store_reader.c',
  'store_readers.c',
)
