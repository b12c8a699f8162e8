layer_sources += files(
  'cluster.c',
  'http_get.c',
  'imap_ask.c',
  'mupdate_visit.c',
  'tree_home.c',
)
