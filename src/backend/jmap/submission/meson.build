layer_sources += files(
  'submission_handlers.c',
)
