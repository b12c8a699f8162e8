layer_sources += files(
  'entry_set.c',
  'filter_block.c',
  'fulltext.c',
  'fulltext_connect.c',
  'fulltext_find.c',
  'fulltext_read.c',
  'fulltext_rows.c',
  'fulltext_vfs.c',
  'fulltext_write.c',
  'index_maker.c',
  'term_groups.c',
  'term_table.c',
  'trigram_filter.c',
)
layer_deps = [dep_sqlite, dep_xxhash]
