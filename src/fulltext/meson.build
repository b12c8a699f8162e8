layer_sources = files('fulltext.c', 'fulltext_read.c', 'fulltext_trigrams.c', 'fulltext_vfs.c')
layer_deps = [dep_sqlite, dep_xxhash]
