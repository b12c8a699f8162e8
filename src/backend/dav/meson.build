layer_sources += files(
  'backend_dav_wing.c',
  'dav_data.c',
  'dav_delete.c',
  'dav_dispatch.c',
  'dav_get.c',
  'dav_move.c',
  'dav_put.c',
  'dav_recovery.c',
  'dav_representation.c',
  'dav_request.c',
)
layer_dirs = ['bin', 'jobs', 'manage', 'properties', 'reports', 'scheduling', 'sharing']
