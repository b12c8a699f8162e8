layer_sources += files(
  'exported_items.c',
  'import_dav.c',
  'mirror_items.c',
  'origin_collections.c',
  'origin_http.c',
  'origin_items.c',
  'origin_lists.c',
  'origin_sogo.c',
)
