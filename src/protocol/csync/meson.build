layer_sources += files(
  'csync_read.c',
  'csync_value.c',
  'csync_write.c',
  'cyrus_db.c',
  'cyrus_header.c',
  'cyrus_index.c',
)
