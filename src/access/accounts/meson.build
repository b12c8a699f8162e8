layer_sources += files(
  'account.c',
  'change.c',
  'drained.c',
)
