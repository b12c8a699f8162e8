layer_sources += files(
  'filter_block.c',
  'fulltext.c',
  'fulltext_connect.c',
  'fulltext_read.c',
  'fulltext_rows.c',
  'fulltext_vfs.c',
  'fulltext_write.c',
  'trigram_filter.c',
)
layer_deps = [dep_sqlite, dep_xxhash]
