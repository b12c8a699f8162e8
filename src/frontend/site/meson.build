layer_sources += files(
  'fe_site_wing.c',
)
