layer_sources += files(
  'reading_handlers.c',
)
