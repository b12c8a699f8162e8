layer_sources += files(
  'log.c',
  'log_out.c',
  'log_target.c',
)
