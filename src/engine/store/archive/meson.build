layer_sources += files(
  'archive.c',
  'archive_cache.c',
  'archive_format.c',
  'archive_holds.c',
  'archive_label.c',
  'archive_read.c',
  'archive_verify.c',
  'storage_owner.c',
)
