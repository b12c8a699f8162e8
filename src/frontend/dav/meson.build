layer_sources += files(
  'fe_dav_calls.c',
  'fe_dav_discovery.c',
  'fe_dav_feed.c',
  'fe_dav_forward.c',
  'fe_dav_free_busy.c',
  'fe_dav_home.c',
  'fe_dav_home_sync.c',
  'fe_dav_nodes.c',
  'fe_dav_properties.c',
  'fe_dav_request.c',
  'fe_dav_search.c',
  'fe_dav_serve.c',
)
