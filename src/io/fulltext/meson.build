layer_sources += files(
  'fulltext.c',
  'fulltext_connect.c',
  'fulltext_read.c',
  'fulltext_vfs.c',
  'trigram_filter.c',
)
layer_deps = [dep_sqlite, dep_xxhash]
