layer_sources += files(
  'capabilities.c',
  'capabilities_merge.c',
  'fe_link.c',
  'own_link.c',
)
