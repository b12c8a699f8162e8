layer_sources += files(
  'writing_handlers.c',
)
