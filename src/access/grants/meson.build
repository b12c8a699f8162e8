layer_sources += files(
  'grants.c',
  'grants_groups.c',
  'grants_scope.c',
  'grants_walk.c',
)
