layer_sources += files(
  'push_handlers.c',
)
