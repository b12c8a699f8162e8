layer_sources += files(
  'fe_policy.c',
  'smtp_sessions.c',
)
