layer_sources += files(
  'account_placer.c',
  'fe_recheck.c',
  'frontend_sources.c',
)
