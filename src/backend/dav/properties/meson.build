layer_sources += files(
  'calendar_settings.c',
  'dav_mkcol.c',
  'dav_proppatch.c',
  'dav_subject.c',
  'live_access.c',
  'live_collection.c',
  'live_resource.c',
  'property_update.c',
)
