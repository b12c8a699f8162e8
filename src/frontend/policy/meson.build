layer_sources += files(
  'fe_policy.c',
)
